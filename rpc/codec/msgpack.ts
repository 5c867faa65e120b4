/** msgpackr takes the tokens from here to 0x7f for the ids of key sets, so they are not integers. */
export const FIRST_RECORD = 0x40

/** The msgpack extension types that greenroom writes. All but `error` and `graph` are built into msgpackr. */
export const EXTENSION = {
  undefined: 0,
  bigint: 0x42,
  error: 0x45,
  graph: 0x67,
  record: 0x72,
  set: 0x73,
  typedArray: 0x74,
  regExp: 0x78,
  date: 0xff,
} as const

/** msgpackr writes an invalid Date as a timestamp of this one byte. */
export const INVALID_DATE = 0xff

/** In the typed array extension, these follow the indices of `TYPED_ARRAYS`. */
export const ARRAY_BUFFER = 16
export const DATA_VIEW = 17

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
