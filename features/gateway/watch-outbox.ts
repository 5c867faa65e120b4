import type { Stream } from '@libp2p/interface'
import { encodeInPlace } from '../../rpc/codec/codec.ts'
import type { EncodedFailure } from '../../rpc/codec/error-codec.ts'
import { MAX_FRAME_BYTES } from '../../rpc/wire/frame-reader.ts'
import { HEADER_BYTES } from '../../rpc/wire/frame-writer.ts'
import type { Wire } from '../../rpc/wire/wire.ts'
import type { GuestQuota } from './guest-quota.ts'
import { deltaFrom, isSameValue, type SentValue } from './sent-values.ts'

/** The time for which changes are written to pages before the service's other work has a turn. @limit Internal */
const FAN_OUT_SLICE_MS = 5
/** A larger value is not copied for each page. */
const COPIED_BYTES = 16 * 1024

/** The outboxes that have something to send, in their turn. */
const waiting = new Set<WatchOutbox>()
/** The frames of each value or difference, which all its pages share. */
const framedValues = new WeakMap<Uint8Array, Uint8Array>()

/** What an outbox keeps of a watch. */
export interface Outgoing {
  readonly id: number
  /** The page's last value, if it is kept. */
  sent: SentValue | undefined
  /** The number of the page's own commits that the newest value shows, until the page has been told. 0 tells nothing. */
  untoldCommits: number
}

/** Sends a page the news of its watches. It keeps only the newest of each, so a slow page skips and holds back nobody. */
export class WatchOutbox {
  readonly #stream: Stream
  readonly #wire: Wire
  readonly #quota: GuestQuota
  readonly #onEndSent: (id: number) => void
  readonly #unsent = new Map<Outgoing, Uint8Array | EncodedFailure>()
  #isBlocked: boolean

  constructor(stream: Stream, wire: Wire, quota: GuestQuota, onEndSent: (id: number) => void) {
    // The wire would report an overdrawn limit only after a first value.
    const { refilled } = quota.bytes
    this.#stream = stream
    this.#wire = wire
    this.#quota = quota
    this.#onEndSent = onEndSent
    this.#isBlocked = refilled !== undefined
    wire.onDrain = () => {
      this.#isBlocked = false
      this.#queue()
    }
    void refilled?.then(wire.onDrain)
  }

  /** Replaces what is unsent of a watch with an encoded value, or with its end. */
  put(watch: Outgoing, news: Uint8Array | EncodedFailure): void {
    this.#unsent.set(watch, news)
    this.#queue()
  }

  drop(watch: Outgoing): void {
    this.#unsent.delete(watch)
    this.#quota.sentValues.release(watch.sent)
    watch.sent = undefined
  }

  flush(): void {
    try {
      for (const [watch, news] of this.#unsent) {
        // A drain event may have made room for only a part of the stream's own queue.
        if (this.#isBlocked || this.#stream.writableNeedsDrain) return
        this.#unsent.delete(watch)
        if (news instanceof Uint8Array) this.#sendValue(watch, news)
        else this.#sendEnd(watch, news)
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

  #sendEnd({ id }: Outgoing, failure: EncodedFailure): void {
    this.#onEndSent(id)
    this.#write(framed(encodeInPlace([id, 0, failure])))
  }

  #sendValue(watch: Outgoing, bytes: Uint8Array): void {
    const { id, sent, untoldCommits } = watch
    if (sent === undefined || !isSameValue(sent, bytes)) {
      const delta = sent && deltaFrom(sent, bytes)
      // Before the write, which could close the watch.
      this.#keep(watch, bytes)
      this.#writeValue([id, delta === undefined ? bytes.byteLength : -delta.byteLength], delta ?? bytes)
    }
    watch.untoldCommits = 0
    if (untoldCommits > 0) this.#write(framed(encodeInPlace([id, 0, untoldCommits])))
  }

  #keep(watch: Outgoing, bytes: Uint8Array): void {
    const { sentValues } = this.#quota
    sentValues.release(watch.sent)
    watch.sent = sentValues.keep(bytes)
  }

  #writeValue(fields: readonly number[], bytes: Uint8Array): void {
    const head = framed(encodeInPlace(fields))
    const body = framedValues.getOrInsertComputed(bytes, framed)
    if (body.byteLength <= COPIED_BYTES) return this.#write(Buffer.concat([head, body]))
    this.#wire.send(head)
    this.#write(body)
  }

  #write(frames: Uint8Array): void {
    this.#isBlocked = !this.#wire.send(frames)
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
