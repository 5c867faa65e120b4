import { Fifo } from '../../node/async/fifo.ts'
import { encodeInPlace } from '../codec/codec.ts'
import { isPlain } from '../codec/transferable.ts'
import { Encoded } from '../codec/value-writer.ts'
import type { FrameStream } from '../wire/frame-stream.ts'

/** The replies that wait for room on a lane, in order. A call has at most one, and none is too large for the lane. */
export class ReplyQueue {
  readonly #frames: FrameStream
  readonly #waiting = new Fifo<() => void>()
  /** The latest copy of each function's result. */
  readonly #copies = new Map<string, Encoded>()
  #isSending = false

  constructor(frames: FrameStream) {
    this.#frames = frames
  }

  /** Whether a new reply must wait. It would otherwise take the room of those that do. */
  get isBlocked(): boolean {
    return this.#isSending || this.#frames.full
  }

  /**
   * Copies a result, because the actor may change it while it waits. Equal results in a row share one copy.
   *
   * @param result from `encodeAhead`
   */
  copy(functionId: string, result: unknown): unknown {
    if (isPlain(result)) return result
    const bytes = result instanceof Encoded ? result.bytes : encodeInPlace(result)
    const latest = this.#copies.get(functionId)
    if (latest !== undefined && Buffer.compare(latest.bytes, bytes) === 0) return latest
    const copy = new Encoded(Buffer.from(bytes))
    this.#copies.set(functionId, copy)
    return copy
  }

  add(send: () => void): void {
    this.#waiting.push(send)
    if (!this.#isSending) void this.#sendAll()
  }

  async #sendAll(): Promise<void> {
    this.#isSending = true
    while (this.#waiting.size > 0) {
      const room = this.#frames.drained()
      if (room === undefined) this.#waiting.shift()!()
      else await room
    }
    this.#isSending = false
    this.#copies.clear()
  }
}
