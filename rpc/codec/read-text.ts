/** Up to this many bytes, decoding in JavaScript is faster than a native call. */
const SHORT_BYTES = 32
/** An argument list of each length for `String.fromCharCode`. */
const CODES = Array.from({ length: SHORT_BYTES + 1 }, (_, length) => Array.from({ length }, () => 0))

/** Decodes UTF-8. The caller checks the bounds. */
export function readText(bytes: Buffer, start: number, size: number): string {
  if (size <= SHORT_BYTES) {
    const codes = CODES[size]!
    let bits = 0
    for (let i = 0; i < size; i++) bits |= codes[i] = bytes[start + i]!
    if (bits < 0x80) return String.fromCharCode.apply(undefined, codes)
  }
  return bytes.toString(undefined, start, start + size)
}

export function readLatin1(bytes: Buffer, start: number, end: number): string {
  return bytes.toString('latin1', start, end)
}
