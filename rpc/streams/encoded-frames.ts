import { Fifo } from '../../node/async/fifo.ts'

const MIN_CHUNK_BYTES = 1024
const MAX_CHUNK_BYTES = 64 * 1024
/** Up to this size, a loop copies faster than a view and a native call. */
const SHORT_BYTES = 64

interface Chunk {
  readonly bytes: Buffer
  read: number
  written: number
}

/** The smallest chunks that queues have read to their end, for the next item of any queue. An idle queue holds none. */
const spare: Chunk[] = []
const MAX_SPARE_CHUNKS = 64

/** A queue of frames that are not decoded yet. They share buffers, so that they take almost none of the heap. */
export class EncodedFrames {
  readonly #later = new Fifo<Chunk>()
  #first: Chunk | undefined
  #last: Chunk | undefined

  /** Copies a frame. */
  push(source: Uint8Array, start: number, end: number): void {
    const size = end - start
    const chunk = this.#chunkFor(size)
    const { bytes, written } = chunk
    if (size > SHORT_BYTES) bytes.set(source.subarray(start, end), written)
    else for (let i = 0; i < size; i++) bytes[written + i] = source[start + i]!
    chunk.written += size
  }

  /** Removes the oldest frame, which has `size` bytes. The next {@link push} to any queue may overwrite it. */
  shift(size: number): Buffer {
    let chunk = this.#first!
    while (chunk.read === chunk.written) {
      chunk = this.#later.shift()!
      this.#first = chunk
    }
    const frame = chunk.bytes.subarray(chunk.read, chunk.read + size)
    chunk.read += size
    if (chunk === this.#last && chunk.read === chunk.written) {
      chunk.read = 0
      chunk.written = 0
      if (chunk.bytes.length > MIN_CHUNK_BYTES) return frame
      if (spare.length < MAX_SPARE_CHUNKS) spare.push(chunk)
      this.clear()
    }
    return frame
  }

  clear(): void {
    this.#later.clear()
    this.#first = undefined
    this.#last = undefined
  }

  #chunkFor(size: number): Chunk {
    const last = this.#last
    if (last !== undefined && last.written + size <= last.bytes.length) return last
    const usual = Math.min(4 * (last?.bytes.length ?? 0) + MIN_CHUNK_BYTES, MAX_CHUNK_BYTES)
    const length = Math.max(size, usual)
    const reused = length === MIN_CHUNK_BYTES ? spare.pop() : undefined
    const chunk = reused ?? { bytes: Buffer.allocUnsafeSlow(length), read: 0, written: 0 }
    if (last === undefined) this.#first = chunk
    else this.#later.push(chunk)
    this.#last = chunk
    return chunk
  }
}
