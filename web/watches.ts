import { ActorDied, type ActorRef } from '../node/errors/errors.ts'
import { type CancelScope, untilCancelled } from '../node/scopes/cancel-scope.ts'
import { decode } from '../rpc/codec/codec.ts'
import { decodeFailure } from '../rpc/codec/error-codec.ts'
import { unwrapFailuresOf } from '../rpc/guest/guest-protocol.ts'
import { FrameStream } from '../rpc/wire/frame-stream.ts'
import type { Wire } from '../rpc/wire/wire.ts'

/** A longer key is invalid anyway, and the gateway would end the whole stream for its size. */
const MAX_SENT_KEY = 2_048

interface Watch {
  readonly onValue: (value: unknown) => void
  readonly fail: (error: unknown) => void
}

/** All watches of one connection, on one stream. */
export class Watches {
  readonly #gateway: ActorRef
  readonly #frames: FrameStream
  readonly #watches = new Map<number, Watch>()
  #lastId = 0
  /** The value whose pieces are arriving. */
  #value: { readonly id: number; readonly bytes: Uint8Array; filled: number } | undefined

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
  async follow(functionId: string, key: string, scope: CancelScope, onValue: Watch['onValue']): Promise<never> {
    if (this.#frames.closed) throw this.#lostError()
    const id = ++this.#lastId
    const { promise: failed, reject: fail } = Promise.withResolvers<never>()
    this.#frames.send([id, functionId, key.slice(0, MAX_SENT_KEY)])
    this.#watches.set(id, { onValue, fail })
    try {
      return await untilCancelled(scope, failed)
    } finally {
      this.#watches.delete(id)
      this.#frames.sendControl([id])
    }
  }

  #onHead([id, size, failure]: [number, number, unknown?]): void {
    if (failure === undefined) this.#value = { id, bytes: new Uint8Array(size), filled: 0 }
    else this.#watches.get(id)?.fail(unwrapFailuresOf(this.#gateway.id)(decodeFailure(failure)))
  }

  /** Returns false if the frame is a head. */
  #onPiece(piece: Uint8Array): boolean {
    const value = this.#value
    if (value === undefined) return false
    value.bytes.set(piece, value.filled)
    value.filled += piece.byteLength
    if (value.filled < value.bytes.byteLength) return true
    this.#value = undefined
    this.#watches.get(value.id)?.onValue(decode(value.bytes))
    return true
  }

  #lostError(): ActorDied {
    return new ActorDied(this.#gateway, 'the connection was lost', { lost: true })
  }
}
