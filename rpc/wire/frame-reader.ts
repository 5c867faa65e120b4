import { LimitExceeded, ProtocolError } from '../../node/errors/errors.ts'
import { release } from '../../node/network/libp2p-internals/fast-path/release.ts'
import { BYTES_HEAD, type BytesFrame, bytesFrame } from './bytes-frame.ts'
import { decode } from '../codec/codec.ts'
import { HeapMeter } from '../codec/heap-budget.ts'
import { ValueReader } from '../codec/value-reader.ts'
import { HEADER_BYTES } from './frame-writer.ts'

/** One frame, without its header. @limit Connections */
export const MAX_FRAME_BYTES = 1024 * 1024
/** A read below this size is merged with the previous one. */
const SMALL_BYTES = 1024

/** Receives frames. `bytes` is the frame's size on the wire, and `heapBytes` its estimated size when decoded. */
export interface FrameReceiver {
  /** Heap bytes of a frame for `onFrame`, if the protocol has only small ones. A larger frame is a violation. */
  readonly maxHeapBytes?: number | undefined
  onFrame(frame: unknown, bytes: number, heapBytes: number): void
  /**
   * Fast path for the most common frames, called before decoding. Must not keep the bytes. Returns false to have the
   * frame decoded and passed to `onFrame`.
   */
  onBytes?(bytes: Uint8Array, start: number, end: number): boolean
  /** Takes the place of `onFrame` for a reply `[type, id, …]` that needs too much heap. Without it, the stream ends. */
  onTooLarge?(id: number, error: LimitExceeded): void
  /** Receives a raw-bytes frame in its own buffer. Without this method such frames go to `onFrame`. */
  onBytesFrame?(frame: BytesFrame, bytes: number): void
  /** Receives the bytes of {@link FrameReader.expectChunk} as they arrive. Returns true if it has kept them. */
  onChunkBytes?(bytes: Uint8Array, isLast: boolean): boolean
}

/** Splits a byte stream into frames. Each frame has a four-byte big-endian length prefix. */
export class FrameReader {
  readonly #receiver: FrameReceiver
  #stopped = false
  #parts: Uint8Array[] = []
  #partBytes = 0
  #needed = HEADER_BYTES
  /** The raw-bytes frame that is being received. */
  #filling: BytesFrame | undefined
  #filled = 0
  #whole = 0
  /** Bytes that follow the last frame, and are no frames of this stream. */
  #chunkLeft = 0
  #isChunkKept = false

  constructor(receiver: FrameReceiver) {
    this.#receiver = receiver
  }

  /** Sequence number of the partly received frame, or 0 if there is none. */
  get unfinished(): number {
    return this.#partBytes > 0 || this.#filling !== undefined || this.#chunkLeft > 0 ? this.#whole + 1 : 0
  }

  /** The size of the partly received frame, if its header has arrived and it is no raw-bytes frame. Otherwise 0. */
  get awaitedBytes(): number {
    return this.#needed - HEADER_BYTES
  }

  /** Passes the bytes after the current frame to `onChunkBytes`. */
  expectChunk(bytes: number): void {
    this.#chunkLeft = bytes
  }

  /** Stops delivering frames and drops buffered bytes. */
  stop(): void {
    this.#stopped = true
    this.#parts = []
    this.#partBytes = 0
    this.#filling = undefined
  }

  /**
   * Parses a read. Returns true if the reader may keep a reference to it.
   *
   * @throws ProtocolError if the bytes are not valid frames. The receiver's errors propagate too.
   */
  push(bytes: Uint8Array): boolean {
    let data = bytes
    this.#isChunkKept = false
    if (this.#partBytes > 0) {
      this.#keep(bytes)
      this.#partBytes += bytes.byteLength
      if (this.#partBytes < this.#needed) return true
      data = concat(this.#parts, this.#partBytes)
      this.#parts = []
    }
    const at = this.#parse(data, this.#filling === undefined ? 0 : this.#fill(data, 0))
    this.#partBytes = this.#stopped || this.#filling !== undefined ? 0 : data.byteLength - at
    if (this.#partBytes > 0) this.#parts.push(at === 0 ? data : data.subarray(at))
    else if (data !== bytes && !this.#isChunkKept) release(data)
    return this.#partBytes > 0 || this.#isChunkKept
  }

  /** Delivers every complete frame. Returns the offset of the first unread byte. */
  #parse(data: Uint8Array, from: number): number {
    const receiver = this.#receiver
    let at = from
    while (!this.#stopped && this.#filling === undefined) {
      const left = data.byteLength - at
      this.#needed = HEADER_BYTES
      if (this.#chunkLeft > 0 && left > 0) {
        at = this.#passChunk(data, at)
        continue
      }
      if (left < HEADER_BYTES) break
      const size = ((data[at]! << 24) | (data[at + 1]! << 16) | (data[at + 2]! << 8) | data[at + 3]!) >>> 0
      if (size > MAX_FRAME_BYTES)
        throw new ProtocolError(`a frame of ${size} bytes was announced, above the limit of ${MAX_FRAME_BYTES}`)
      const start = at + HEADER_BYTES
      if (receiver.onBytesFrame !== undefined && left >= HEADER_BYTES + BYTES_HEAD) {
        this.#filling = bytesFrame(data, start, size)
        this.#filled = 0
        if (this.#filling !== undefined) {
          at = this.#fill(data, start + this.#filling.head)
          continue
        }
      }
      this.#needed = HEADER_BYTES + size
      if (left < this.#needed) break
      at = start + size
      this.#whole += 1
      if (receiver.onBytes?.(data, start, at) !== true) this.#deliver(data.subarray(start, at))
    }
    return at
  }

  /** Returns the offset of the first unread byte. */
  #passChunk(data: Uint8Array, from: number): number {
    const to = Math.min(data.byteLength, from + this.#chunkLeft)
    this.#chunkLeft -= to - from
    if (this.#receiver.onChunkBytes!(data.subarray(from, to), this.#chunkLeft === 0)) this.#isChunkKept = true
    return to
  }

  #deliver(bytes: Uint8Array): void {
    const receiver = this.#receiver
    const meter = new HeapMeter(receiver.maxHeapBytes)
    let frame: unknown
    try {
      frame = decode(bytes, false, meter)
    } catch (error) {
      if (!(error instanceof LimitExceeded)) throw error
      if (receiver.onTooLarge !== undefined)
        return receiver.onTooLarge(new ValueReader(bytes.subarray(2)).value() as number, error)
      if (receiver.maxHeapBytes === undefined) throw error
      throw new ProtocolError(
        `a frame of ${bytes.byteLength} bytes needs more than ${receiver.maxHeapBytes} bytes of heap`,
      )
    }
    receiver.onFrame(frame, bytes.byteLength, meter.used)
  }

  /** Copies into the pending raw-bytes frame. Returns the offset of the first unread byte. */
  #fill(data: Uint8Array, from: number): number {
    const frame = this.#filling!
    const to = Math.min(data.byteLength, from + frame.bytes.byteLength - this.#filled)
    frame.bytes.set(data.subarray(from, to), this.#filled)
    this.#filled += to - from
    if (this.#filled < frame.bytes.byteLength) return to
    this.#filling = undefined
    this.#whole += 1
    this.#receiver.onBytesFrame!(frame, frame.head + frame.bytes.byteLength)
    return to
  }

  /** Merges small reads, so that a peer that sends byte by byte does not pin a network buffer per byte. */
  #keep(bytes: Uint8Array): void {
    const parts = this.#parts
    parts.push(bytes)
    for (;;) {
      const last = parts.at(-1)!
      const before = parts.at(-2)
      if (before === undefined || last.byteLength >= SMALL_BYTES || before.byteLength > last.byteLength) return
      parts.splice(-2, 2, concat([before, last], before.byteLength + last.byteLength))
    }
  }
}

function concat(parts: readonly Uint8Array[], bytes: number): Uint8Array {
  const whole = Buffer.allocUnsafeSlow(bytes)
  let at = 0
  for (const part of parts) {
    whole.set(part, at)
    at += part.byteLength
  }
  return whole
}
