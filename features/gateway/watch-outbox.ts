import type { Stream } from '@libp2p/interface'
import { encodeInPlace } from '../../rpc/codec/codec.ts'
import type { EncodedFailure } from '../../rpc/codec/error-codec.ts'
import { MAX_FRAME_BYTES } from '../../rpc/wire/frame-reader.ts'
import { HEADER_BYTES } from '../../rpc/wire/frame-writer.ts'
import type { Wire } from '../../rpc/wire/wire.ts'

/** The time for which changes are written to pages before the service's other work has a turn. @limit Pages */
const FAN_OUT_SLICE_MS = 5
/** A larger value is not copied for each page. */
const COPIED_BYTES = 16 * 1024

/** The outboxes that have something to send, in their turn. */
const waiting = new Set<WatchOutbox>()
/** The frames of each value, which all its pages share. */
const framedValues = new WeakMap<Uint8Array, Uint8Array>()

/** Sends a page the news of its watches. It keeps only the newest of each, so a slow page skips and holds back nobody. */
export class WatchOutbox {
  readonly #stream: Stream
  readonly #wire: Wire
  readonly #onEndSent: (id: number) => void
  readonly #unsent = new Map<number, Uint8Array | EncodedFailure>()
  #isBlocked: boolean

  /** @param refilled set if the byte limit is overdrawn. The wire would say so only after a first value. */
  constructor(stream: Stream, wire: Wire, refilled: Promise<void> | undefined, onEndSent: (id: number) => void) {
    this.#stream = stream
    this.#wire = wire
    this.#onEndSent = onEndSent
    this.#isBlocked = refilled !== undefined
    wire.onDrain = () => {
      this.#isBlocked = false
      this.#queue()
    }
    void refilled?.then(wire.onDrain)
  }

  /** Replaces what is unsent of a watch with an encoded value, or with its end. */
  put(id: number, news: Uint8Array | EncodedFailure): void {
    this.#unsent.set(id, news)
    this.#queue()
  }

  drop(id: number): void {
    this.#unsent.delete(id)
  }

  flush(): void {
    try {
      for (const [id, news] of this.#unsent) {
        // A drain event may have made room for only a part of the stream's own queue.
        if (this.#isBlocked || this.#stream.writableNeedsDrain) return
        this.#unsent.delete(id)
        this.#isBlocked = !this.#send(id, news)
      }
    } catch (error) {
      this.#wire.abort(error as Error)
    }
  }

  #queue(): void {
    if (this.#isBlocked || this.#unsent.size === 0) return
    if (waiting.size === 0) setImmediate(flushSlice)
    waiting.add(this)
  }

  /** Returns whether there is room for more. */
  #send(id: number, news: Uint8Array | EncodedFailure): boolean {
    if (!(news instanceof Uint8Array)) {
      this.#onEndSent(id)
      return this.#wire.send(framed(encodeInPlace([id, 0, news])))
    }
    const head = framed(encodeInPlace([id, news.byteLength]))
    const body = framedValues.get(news) ?? framed(news)
    framedValues.set(news, body)
    if (body.byteLength <= COPIED_BYTES) return this.#wire.send(Buffer.concat([head, body]))
    this.#wire.send(head)
    return this.#wire.send(body)
  }
}

function flushSlice(): void {
  const until = performance.now() + FAN_OUT_SLICE_MS
  for (const outbox of waiting) {
    if (performance.now() > until) return void setImmediate(flushSlice)
    waiting.delete(outbox)
    outbox.flush()
  }
}

/** Copies bytes into as many frames as they need. */
function framed(bytes: Uint8Array): Uint8Array {
  const count = Math.ceil(bytes.byteLength / MAX_FRAME_BYTES)
  const frames = Buffer.allocUnsafe(bytes.byteLength + count * HEADER_BYTES)
  for (let index = 0; index < count; index++) {
    const piece = bytes.subarray(index * MAX_FRAME_BYTES, (index + 1) * MAX_FRAME_BYTES)
    const start = frames.writeUInt32BE(piece.byteLength, index * (HEADER_BYTES + MAX_FRAME_BYTES))
    frames.set(piece, start)
  }
  return frames
}
