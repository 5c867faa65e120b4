import { ActorDied, type ActorRef } from '../node/errors/errors.ts'
import { type CancelScope, untilCancelled } from '../node/scopes/cancel-scope.ts'
import { decode } from '../rpc/codec/codec.ts'
import { applyDelta } from '../rpc/codec/delta.ts'
import { decodeFailure } from '../rpc/codec/error-codec.ts'
import { unwrapFailuresOf } from '../rpc/guest/guest-protocol.ts'
import { FrameStream } from '../rpc/wire/frame-stream.ts'
import type { Wire } from '../rpc/wire/wire.ts'

/** A longer key is invalid anyway, and the gateway would end the whole stream for its size. */
const MAX_SENT_KEY = 2_048

interface Listener {
  readonly onValue: (value: unknown) => void
  /** The last value shows this many of the connection's own commits. */
  readonly onCommits: (count: number) => void
}

interface Watch extends Listener {
  readonly fail: (error: unknown) => void
  /** The last value, to which the next may be a difference. */
  encoded?: Uint8Array
}

/** All watches of one connection, on one stream. */
export class Watches {
  readonly #gateway: ActorRef
  readonly #frames: FrameStream
  readonly #watches = new Map<number, Watch>()
  #lastId = 0
  /** The value whose pieces are arriving. */
  #value: { readonly id: number; readonly isDelta: boolean; readonly bytes: Uint8Array; filled: number } | undefined

  constructor(wire: Wire, gateway: ActorRef, onClose: () => void) {
    this.#gateway = gateway
    this.#frames = new FrameStream(wire, {
      onBytes: (bytes, start, end) => this.#onPiece(bytes.subarray(start, end)),
      onFrame: (frame) => this.#onHead(frame as [number, number, unknown?]),
      onClose: () => {
        onClose()
        for (const { fail } of this.#watches.values()) fail(this.#lostError())
      },
    })
  }

  /** Follows a key until the scope is cancelled, the gateway refuses, or the connection is lost. */
  async follow(functionId: string, key: string, scope: CancelScope, listener: Listener): Promise<never> {
    if (this.#frames.closed) throw this.#lostError()
    const id = ++this.#lastId
    const { promise: failed, reject: fail } = Promise.withResolvers<never>()
    this.#frames.send([id, functionId, key.slice(0, MAX_SENT_KEY), true])
    this.#watches.set(id, { ...listener, fail })
    try {
      return await untilCancelled(scope, failed)
    } finally {
      this.#watches.delete(id)
      this.#frames.sendControl([id])
    }
  }

  #onHead([id, size, news]: [number, number, unknown?]): void {
    const watch = this.#watches.get(id)
    if (news === undefined) this.#value = { id, isDelta: size < 0, bytes: new Uint8Array(Math.abs(size)), filled: 0 }
    else if (typeof news === 'number') watch?.onCommits(news)
    else watch?.fail(unwrapFailuresOf(this.#gateway.id)(decodeFailure(news)))
  }

  /** Returns false if the frame is a head. */
  #onPiece(piece: Uint8Array): boolean {
    const value = this.#value
    if (value === undefined) return false
    value.bytes.set(piece, value.filled)
    value.filled += piece.byteLength
    if (value.filled < value.bytes.byteLength) return true
    this.#value = undefined
    const watch = this.#watches.get(value.id)
    if (watch === undefined) return true
    watch.encoded = value.isDelta ? applyDelta(watch.encoded!, value.bytes) : value.bytes
    watch.onValue(decode(watch.encoded))
    return true
  }

  #lostError(): ActorDied {
    return new ActorDied(this.#gateway, 'the connection was lost', { lost: true })
  }
}
