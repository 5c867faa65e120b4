import { noteBuffer } from '../../node/system/early-gc.ts'
import { types } from 'node:util'
import { ITEM, MAX_PIECE_BYTES, PIECE } from './protocol.ts'

/** Bytes of the longest head: array marker, frame type, and a 32-bit typed-array extension header. */
export const BYTES_HEAD = 9
/** Smallest payload for which bypassing the codec pays. Such a payload needs a length of at least two bytes. */
export const MIN_PLAIN_BYTES = 1024
/** The msgpack markers that a head uses. */
const ARRAY_OF_TWO = 0x92
const BIN_16 = 0xc5
const BIN_32 = 0xc6
const EXTENSION_16 = 0xc8
const EXTENSION_32 = 0xc9
const TYPED_ARRAY = 0x74
const OF_BYTES = 1
/** Head size in bytes, keyed by the head's third byte. */
const HEAD_SIZES: Readonly<Record<number, number>> = { [BIN_16]: 5, [BIN_32]: 7, [EXTENSION_16]: 7, [EXTENSION_32]: 9 }

/** Frame types whose payload can be raw bytes. */
export type BytesFrameType = typeof ITEM | typeof PIECE

/** A raw-bytes frame. The payload has its own buffer. */
export interface BytesFrame {
  readonly type: BytesFrameType
  readonly bytes: Uint8Array
  /** Size of the head that precedes the payload. */
  readonly head: number
}

/** Returns the value if it is a plain Uint8Array or Buffer that is large enough to bypass the codec. */
export function plainBytes(value: unknown): Uint8Array | undefined {
  if (!types.isUint8Array(value)) return undefined
  const prototype: unknown = Object.getPrototypeOf(value)
  if (prototype !== Uint8Array.prototype && prototype !== Buffer.prototype) return undefined
  const { buffer, byteLength } = value
  if (byteLength < MIN_PLAIN_BYTES) return undefined
  return types.isArrayBuffer(buffer) && !buffer.resizable && !(Symbol.asyncIterator in value) ? value : undefined
}

/** Builds a frame's head. Head plus payload equal the codec's encoding of `[type, bytes]`. */
export function bytesHead(type: BytesFrameType, byteLength: number, isBuffer = false): Uint8Array {
  if (isBuffer)
    return byteLength < 0x10000
      ? Uint8Array.of(ARRAY_OF_TWO, type, BIN_16, byteLength >>> 8, byteLength)
      : Uint8Array.of(ARRAY_OF_TWO, type, BIN_32, byteLength >>> 24, byteLength >>> 16, byteLength >>> 8, byteLength)
  const size = byteLength + 1
  return size < 0x10000
    ? Uint8Array.of(ARRAY_OF_TWO, type, EXTENSION_16, size >>> 8, size, TYPED_ARRAY, OF_BYTES)
    : Uint8Array.of(ARRAY_OF_TWO, type, EXTENSION_32, size >>> 24, size >>> 16, size >>> 8, size, TYPED_ARRAY, OF_BYTES)
}

/** Joins head and payload in a new buffer. */
export function joinedFrame(type: BytesFrameType, bytes: Uint8Array): Uint8Array {
  const head = bytesHead(type, bytes.byteLength, Buffer.isBuffer(bytes))
  noteBuffer(head.byteLength + bytes.byteLength)
  const whole = new Uint8Array(head.byteLength + bytes.byteLength)
  whole.set(head)
  whole.set(bytes, head.byteLength)
  return whole
}

/**
 * Allocates the payload buffer if the frame starts with a {@link bytesHead}. Otherwise returns `undefined`.
 *
 * @param size the size of the whole frame; `data` holds at least {@link BYTES_HEAD} bytes of it
 */
export function bytesFrame(data: Uint8Array, start: number, size: number): BytesFrame | undefined {
  const type = data[start + 1]
  if (data[start] !== ARRAY_OF_TWO || (type !== ITEM && type !== PIECE) || size > MAX_PIECE_BYTES) return undefined
  const format = data[start + 2]!
  const isBuffer = format === BIN_16 || format === BIN_32
  const head = HEAD_SIZES[format] ?? 0
  const byteLength = size - head
  if (head === 0 || byteLength < MIN_PLAIN_BYTES) return undefined
  const expected = bytesHead(type, byteLength, isBuffer)
  if (expected.byteLength !== head) return undefined
  for (let i = 3; i < head; i++) if (data[start + i] !== expected[i]) return undefined
  // A piece is freed as soon as it is copied.
  if (type === ITEM) noteBuffer(byteLength)
  return { type, bytes: isBuffer ? Buffer.alloc(byteLength) : new Uint8Array(byteLength), head }
}
