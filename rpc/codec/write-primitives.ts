// Each function writes msgpack at an offset and returns the offset after it. The caller reserves the room.
import { FIRST_RECORD } from './msgpack.ts'

/** Bytes of the longest number or header. */
export const MAX_HEAD_BYTES = 9
/** Below this length, a loop copies a string faster than a native call. */
export const SHORT_TEXT = 32

export function writeNumber(bytes: Buffer, at: number, value: number): number {
  if (value >>> 0 === value && !Object.is(value, -0)) {
    if (value >= FIRST_RECORD) return writeSized(bytes, at, 0xcc, value)
    bytes[at] = value
    return at + 1
  }
  if (value < 0 && (value | 0) === value) return writeNegative(bytes, at, value)
  bytes[at] = 0xcb
  return bytes.writeDoubleBE(value, at + 1)
}

function writeNegative(bytes: Buffer, at: number, value: number): number {
  if (value >= -0x20) return bytes.writeInt8(value, at)
  const width = value >= -0x80 ? 0 : value >= -0x8000 ? 1 : 2
  bytes[at] = 0xd0 + width
  return bytes.writeIntBE(value, at + 1, 1 << width)
}

/** Writes an unsigned integer of 1, 2 or 4 bytes after `token`, `token + 1` or `token + 2`. */
export function writeSized(bytes: Buffer, at: number, token: number, size: number): number {
  if (size >= 0x100) return writeWide(bytes, at, token + 1, size)
  bytes[at] = token
  bytes[at + 1] = size
  return at + 2
}

function writeWide(bytes: Buffer, at: number, token: number, size: number): number {
  if (size < 0x10000) {
    bytes[at] = token
    bytes[at + 1] = size >>> 8
    bytes[at + 2] = size
    return at + 3
  }
  bytes[at] = token + 1
  return bytes.writeUInt32BE(size, at + 1)
}

export function writeArrayHead(bytes: Buffer, at: number, length: number): number {
  if (length >= 16) return writeWide(bytes, at, 0xdc, length)
  bytes[at] = 0x90 | length
  return at + 1
}

export function writeMapHead(bytes: Buffer, at: number, size: number): number {
  if (size >= 16) return writeWide(bytes, at, 0xde, size)
  bytes[at] = 0x80 | size
  return at + 1
}

/** The room that {@link writeShortText} needs. */
export const SHORT_TEXT_BYTES = 2 * SHORT_TEXT

/** Writes a string of under 32 bytes with no character above U+07FF. Returns 0 for any other. */
export function writeShortText(bytes: Buffer, at: number, text: string): number {
  const { length } = text
  if (length >= SHORT_TEXT) return 0
  let end = at + 1
  for (let i = 0; i < length; i++) {
    const code = text.charCodeAt(i)
    if (code < 0x80) bytes[end++] = code
    else if (code < 0x800) {
      bytes[end++] = 0xc0 | (code >> 6)
      bytes[end++] = 0x80 | (code & 0x3f)
    } else return 0
  }
  const size = end - at - 1
  bytes[at] = 0xa0 | size
  return size < SHORT_TEXT ? end : 0
}

/** Above this length, reserving for the longest encoding would waste more than measuring the string costs. */
const UNMEASURED_TEXT = 16 * 1024

/** The room that {@link writeText} needs. */
export function roomForText(text: string): number {
  return MAX_HEAD_BYTES + (text.length > UNMEASURED_TEXT ? Buffer.byteLength(text) : 3 * text.length)
}

/** Writes a string in one pass. Its bytes move if it needs a longer header than ASCII of that length. */
export function writeText(bytes: Buffer, at: number, text: string): number {
  const guess = at + textHeadBytes(text.length)
  const size = bytes.write(text, guess)
  const start = at + textHeadBytes(size)
  if (start !== guess) bytes.copyWithin(start, guess, guess + size)
  if (size < SHORT_TEXT) bytes[at] = 0xa0 | size
  else writeSized(bytes, at, 0xd9, size)
  return start + size
}

function textHeadBytes(size: number): number {
  return size < SHORT_TEXT ? 1 : size < 0x100 ? 2 : size < 0x10000 ? 3 : 5
}
