import { isAscii } from 'node:buffer'
import { COST } from './heap-budget.ts'

/** From this size, checking a text costs little beside decoding it. */
const CHECKED_BYTES = 1024
/** Up to this many bytes, decoding in JavaScript is faster than a native call. */
const SHORT_BYTES = 32
/** An argument list of each length for `String.fromCharCode`. */
const CODES = Array.from({ length: SHORT_BYTES + 1 }, (_, length) => Array.from({ length }, () => 0))

/** Estimates the heap bytes of a UTF-8 text. One wide character makes V8 use two bytes for each. */
export function textCost(bytes: Buffer, start: number, size: number): number {
  const isNarrow = size <= SHORT_BYTES || (size >= CHECKED_BYTES && isAscii(bytes.subarray(start, start + size)))
  return COST.text + (isNarrow ? size : 2 * size)
}

/** Decodes UTF-8. The caller checks the bounds. */
export function readText(bytes: Buffer, start: number, size: number): string {
  const end = start + size
  if (size > SHORT_BYTES) return bytes.toString('utf8', start, end)
  const codes = CODES[size]!
  let bits = 0
  for (let i = 0; i < size; i++) {
    const code = bytes[start + i]!
    codes[i] = code
    bits |= code
  }
  if (bits < 0x80) return String.fromCharCode.apply(undefined, codes)
  return readTwoByteText(codes) ?? bytes.toString('utf8', start, end)
}

/** Decodes valid UTF-8 with no character above U+07FF, overwriting the input. */
function readTwoByteText(bytes: number[]): string | undefined {
  let length = 0
  for (let i = 0; i < bytes.length; i++) {
    const first = bytes[i]!
    if (first < 0x80) bytes[length++] = first
    else if (first < 0xc2 || first > 0xdf || ++i === bytes.length || bytes[i]! >> 6 !== 2) return undefined
    else bytes[length++] = ((first & 0x1f) << 6) | (bytes[i]! & 0x3f)
  }
  const codes = CODES[length]!
  for (let i = 0; i < length; i++) codes[i] = bytes[i]!
  return String.fromCharCode.apply(undefined, codes)
}
