// The content of the bigint extension is a big-endian two's complement. Hex digits convert in linear time.

/** Pads to whole 64-bit words, as msgpackr does. */
export function bigintToBytes(value: bigint): Buffer {
  const magnitude = (value < 0n ? ~value : value).toString(16)
  const needsSignDigit = magnitude[0]! >= '8'
  const digits = 16 * Math.ceil((magnitude.length + Number(needsSignDigit)) / 16)
  const bytes = Buffer.from(magnitude.padStart(digits, '0'), 'hex')
  if (value < 0n) for (let i = 0; i < bytes.length; i++) bytes[i] = ~bytes[i]!
  return bytes
}

/** @throws SyntaxError when there are no bytes */
export function bigintFromBytes(bytes: Buffer): bigint {
  return BigInt.asIntN(8 * bytes.length, BigInt(`0x${bytes.toString('hex')}`))
}
