import { LimitExceeded } from '../../node/errors/errors.ts'
import { type Encoded, encodeInPlace } from '../codec/codec.ts'

/** Size of a frame's length prefix. */
export const HEADER_BYTES = 4
/** Bounds of a slab's size, which follows the size of the batches. */
const MIN_SLAB_BYTES = 4 * 1024
const MAX_SLAB_BYTES = 64 * 1024
/** Up to this length, a loop copies faster than a native call. */
const LOOP_TEXT = 64
/** Integers below this take one byte. msgpackr reserves 0x40 to 0x7f for its records. */
const ONE_BYTE = 0x40

/**
 * Writes length-prefixed frames into a slab that is sent without copying.
 *
 * Primitives are encoded here. Other values are encoded by msgpackr and copied in. Sent bytes are never overwritten, so
 * the transport may keep them.
 */
export class FrameWriter {
  readonly #limit: number
  #slab: Buffer = Buffer.alloc(0)
  #start = 0
  #end = 0
  /** Offset of the frame being written. */
  #frame = 0

  /** @param limit bytes of one frame, header excluded */
  constructor(limit: number) {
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
    if (this.#slab.length > MAX_SLAB_BYTES) this.#slab = Buffer.alloc(0)
    this.#start = this.#frame = this.#end = this.#slab.length === 0 ? 0 : this.#end
    return bytes
  }

  clear(): void {
    this.#slab = Buffer.alloc(0)
    this.#start = this.#frame = this.#end = 0
  }

  /** Writes an array header. The elements must follow. */
  array(length: number): void {
    this.#reserve(5)
    if (length < 16) this.#slab[this.#end++] = 0x90 | length
    else {
      this.#slab[this.#end++] = 0xdd
      this.#end = this.#slab.writeUInt32BE(length, this.#end)
    }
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
    this.#reserve(9)
    const slab = this.#slab
    if (value >>> 0 !== value || Object.is(value, -0)) {
      slab[this.#end++] = 0xcb
      this.#end = slab.writeDoubleBE(value, this.#end)
    } else if (value < ONE_BYTE) slab[this.#end++] = value
    else if (value < 0x100) {
      slab[this.#end++] = 0xcc
      slab[this.#end++] = value
    } else if (value < 0x10000) {
      slab[this.#end++] = 0xcd
      slab[this.#end++] = value >>> 8
      slab[this.#end++] = value
    } else {
      slab[this.#end++] = 0xce
      slab[this.#end++] = value >>> 24
      slab[this.#end++] = value >>> 16
      slab[this.#end++] = value >>> 8
      slab[this.#end++] = value
    }
  }

  #text(text: string): void {
    if (text.length > this.#limit) throw tooLarge(text.length, this.#limit)
    const most = text.length * 3
    this.#reserve(most + 5)
    if (text.length > LOOP_TEXT || !this.#ascii(text)) this.#utf8(text, most)
  }

  /** Writes a short ASCII string. Returns false and writes nothing if the string is not ASCII. */
  #ascii(text: string): boolean {
    const slab = this.#slab
    const { length } = text
    let at = this.#end
    if (length < 32) slab[at++] = 0xa0 | length
    else {
      slab[at++] = 0xd9
      slab[at++] = length
    }
    for (let i = 0; i < length; i++) {
      const code = text.charCodeAt(i)
      if (code > 0x7f) return false
      slab[at++] = code
    }
    this.#end = at
    return true
  }

  /** The header is sized for `most`, the worst-case byte length. */
  #utf8(text: string, most: number): void {
    const slab = this.#slab
    const at = this.#end
    if (most < 0x100) {
      slab[at] = 0xd9
      const bytes = slab.write(text, at + 2)
      slab[at + 1] = bytes
      this.#end = at + 2 + bytes
    } else if (most < 0x10000) {
      slab[at] = 0xda
      const bytes = slab.write(text, at + 3)
      slab.writeUInt16BE(bytes, at + 1)
      this.#end = at + 3 + bytes
    } else {
      slab[at] = 0xdb
      const bytes = slab.write(text, at + 5)
      slab.writeUInt32BE(bytes, at + 1)
      this.#end = at + 5 + bytes
    }
  }

  #other(value: unknown): void {
    const { bytes, start, end }: Encoded = encodeInPlace(value)
    const size = end - start
    if (size > this.#limit) throw tooLarge(size, this.#limit)
    this.encoded(bytes.subarray(start, end))
  }

  #reserve(bytes: number): void {
    if (this.#end + bytes > this.#slab.length) this.#grow(bytes)
  }

  /** Allocates a new slab and moves the unsent bytes to its start. */
  #grow(bytes: number): void {
    const waiting = this.#end - this.#start
    const wanted = Math.max(MIN_SLAB_BYTES, Math.min(MAX_SLAB_BYTES, 8 * (waiting + bytes)))
    // A slice of Node's buffer pool would keep the pool's whole 64 KiB alive for as long as the stream is idle.
    const slab = Buffer.allocUnsafeSlow(Math.max(wanted, 2 * waiting + bytes))
    slab.set(this.#slab.subarray(this.#start, this.#end))
    this.#frame -= this.#start
    this.#end = waiting
    this.#start = 0
    this.#slab = slab
  }
}

function tooLarge(size: number, limit: number): LimitExceeded {
  return new LimitExceeded(
    'MAX_FRAME_BYTES',
    `a message of ${size} bytes is above ${limit}: send it in pieces through a stream`,
  )
}
