import { LimitExceeded } from '../../node/errors/errors.ts'
import { encodeInPlace } from '../codec/codec.ts'
import { Encoded } from '../codec/value-writer.ts'
import {
  MAX_HEAD_BYTES,
  roomForText,
  SHORT_TEXT_BYTES,
  writeArrayHead,
  writeNumber,
  writeShortText,
  writeText,
} from '../codec/write-primitives.ts'

/** Size of a frame's length prefix. */
export const HEADER_BYTES = 4
/** Bounds of a slab's size, which follows the size of the batches. */
const MIN_SLAB_BYTES = 4 * 1024
const MAX_SLAB_BYTES = 64 * 1024
/** Room after a large value, so that the fields that follow it do not move it again. */
const SPARE_BYTES = 1024
/** The largest slab that is kept for reuse. */
const MAX_RECYCLED_BYTES = 2 * 1024 * 1024

const NO_SLAB = Buffer.alloc(0)

/** The slab of an earlier large batch, for the next one of any writer. */
let recycled: Buffer | undefined

/**
 * Writes length-prefixed frames into a slab that is sent without copying.
 *
 * Primitives are encoded here. Other values are encoded by the codec and copied in. Sent bytes are never overwritten, so
 * the transport may keep them.
 */
export class FrameWriter {
  readonly #limit: number
  readonly #keepsSlab: boolean
  #slab: Buffer = NO_SLAB
  #lastBatch = 0
  #start = 0
  #end = 0
  /** Offset of the frame being written. */
  #frame = 0

  /**
   * @param limit bytes of one frame, header excluded
   * @param keepsSlab false for channels, of which there are too many to keep a slab for each
   */
  constructor(limit: number, keepsSlab = true) {
    this.#keepsSlab = keepsSlab
    this.#limit = limit
  }

  /** Bytes that wait to be taken. */
  get length(): number {
    return this.#end - this.#start
  }

  /** Begins a frame. */
  open(): void {
    this.#frame = this.#end
    this.#reserve(HEADER_BYTES)
    this.#end += HEADER_BYTES
  }

  /**
   * Finishes the frame and returns its size, header excluded.
   *
   * @throws LimitExceeded if the frame exceeds the limit; it is discarded
   */
  close(limit: number = this.#limit): number {
    const size = this.#end - this.#frame - HEADER_BYTES
    if (size > limit) {
      this.undo()
      throw tooLarge(size, limit)
    }
    const slab = this.#slab
    const at = this.#frame
    slab[at] = size >>> 24
    slab[at + 1] = size >>> 16
    slab[at + 2] = size >>> 8
    slab[at + 3] = size
    return size
  }

  /** Finishes a frame whose last `bytes` bytes the caller sends itself, after {@link waiting}. */
  closeBefore(bytes: number): number {
    const size = this.#end - this.#frame - HEADER_BYTES + bytes
    if (size > this.#limit) {
      this.undo()
      throw tooLarge(size, this.#limit)
    }
    this.#slab.writeUInt32BE(size, this.#frame)
    return size
  }

  /** The bytes that {@link take} would return. */
  get waiting(): Uint8Array {
    return this.#slab.subarray(this.#start, this.#end)
  }

  /** Discards the current or most recent frame. */
  undo(): void {
    this.#end = this.#frame
  }

  /** Removes and returns the bytes written since the last call. */
  take(): Uint8Array {
    const bytes = this.waiting
    this.#lastBatch = bytes.byteLength
    if (this.#slab.length > MAX_SLAB_BYTES || !this.#keepsSlab) this.#slab = NO_SLAB
    if (this.#slab.length === 0) this.#end = 0
    this.#start = this.#end
    this.#frame = this.#end
    return bytes
  }

  /** Like {@link take}, after the bytes were sent and nothing has kept them. */
  recycle(): void {
    if (this.#slab.length > MAX_SLAB_BYTES && this.#slab.length <= MAX_RECYCLED_BYTES) recycled = this.#slab
    this.take()
  }

  clear(): void {
    this.#slab = NO_SLAB
    this.#start = 0
    this.#frame = 0
    this.#end = 0
  }

  /** Writes an array header. The elements must follow. */
  array(length: number): void {
    this.#reserve(MAX_HEAD_BYTES)
    this.#end = writeArrayHead(this.#slab, this.#end, length)
  }

  /** Writes any transferable value. */
  value(value: unknown): void {
    switch (typeof value) {
      case 'string':
        return this.#text(value)
      case 'number':
        return this.#number(value)
      case 'boolean':
        this.#reserve(1)
        this.#slab[this.#end++] = value ? 0xc3 : 0xc2
        return
      case 'undefined':
        this.#reserve(3)
        this.#slab[this.#end++] = 0xd4
        this.#slab[this.#end++] = 0
        this.#slab[this.#end++] = 0
        return
      default:
        if (value !== null) return this.#other(value)
        this.#reserve(1)
        this.#slab[this.#end++] = 0xc0
    }
  }

  /** Appends bytes that are already encoded. */
  encoded(bytes: Uint8Array): void {
    this.#reserve(bytes.byteLength)
    this.#slab.set(bytes, this.#end)
    this.#end += bytes.byteLength
  }

  #number(value: number): void {
    this.#reserve(MAX_HEAD_BYTES)
    this.#end = writeNumber(this.#slab, this.#end, value)
  }

  #text(text: string): void {
    this.#reserve(SHORT_TEXT_BYTES)
    const end = writeShortText(this.#slab, this.#end, text)
    if (end !== 0) {
      this.#end = end
      return
    }
    if (text.length > this.#limit) throw tooLarge(Buffer.byteLength(text), this.#limit)
    this.#reserve(roomForText(text))
    this.#end = writeText(this.#slab, this.#end, text)
  }

  #other(value: unknown): void {
    const bytes = value instanceof Encoded ? value.bytes : encodeInPlace(value)
    if (bytes.byteLength > this.#limit) throw tooLarge(bytes.byteLength, this.#limit)
    this.encoded(bytes)
  }

  #reserve(bytes: number): void {
    if (this.#end + bytes > this.#slab.length) this.#grow(bytes)
  }

  /** Allocates a new slab and moves the unsent bytes to its start. */
  #grow(bytes: number): void {
    const waiting = this.#end - this.#start
    const wanted = this.#keepsSlab ? Math.max(MIN_SLAB_BYTES, 8 * (waiting + bytes)) : this.#lastBatch + bytes
    const slab = newSlab(Math.max(Math.min(MAX_SLAB_BYTES, wanted), 2 * waiting + bytes + SPARE_BYTES))
    slab.set(this.#slab.subarray(this.#start, this.#end))
    this.#frame -= this.#start
    this.#end = waiting
    this.#start = 0
    this.#slab = slab
  }
}

function newSlab(bytes: number): Buffer {
  const slab = recycled
  // A slice of Node's buffer pool keeps the pool's whole 64 KiB alive, so a slab that is kept is never this small.
  if (bytes < MIN_SLAB_BYTES) return Buffer.allocUnsafe(bytes)
  if (bytes <= MAX_SLAB_BYTES || slab === undefined || slab.length < bytes) return Buffer.allocUnsafeSlow(bytes)
  recycled = undefined
  return slab
}

function tooLarge(size: number, limit: number): LimitExceeded {
  return new LimitExceeded(
    'MAX_FRAME_BYTES',
    `a message of ${size} bytes is above ${limit}: send it in pieces through a stream`,
  )
}
