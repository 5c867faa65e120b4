import type { Stream } from '@libp2p/interface'
import { Cancelled, LimitExceeded, ProtocolError } from '../../node/errors/errors.ts'
import { CancelScope } from '../../node/scopes/cancel-scope.ts'
import { NO_OPTIONS } from '../../rpc/caller/call-options.ts'
import { CallScope } from '../../rpc/caller/call-scope.ts'
import { encodeFailure } from '../../rpc/codec/error-codec.ts'
import { FrameReader } from '../../rpc/wire/frame-reader.ts'
import type { Wire } from '../../rpc/wire/wire.ts'
import { explainFailure } from './explain-failure.ts'
import { guestEntities } from './guest-entities.ts'
import type { GuestSession } from './plan-request.ts'
import { WatchOutbox } from './watch-outbox.ts'

/** Heap bytes of a request, which has a function's id and a key. */
const MAX_REQUEST_BYTES = 16 * 1024
const WATCH_ID = /^[\w.-]{1,64}#\$(?:watch|presence)$/
/** Shared, because a stack for each would be most of the cost of closing a watch. */
const WATCH_ENDED = new Cancelled('the gateway', 'the watch has ended')

/** Serves all watches of one page on one stream. */
export class GuestWatches {
  readonly #session: GuestSession
  readonly #outbox: WatchOutbox
  /** A watch stays until the page closes it, or its end has been sent. */
  readonly #watches = new Map<number, CancelScope>()
  /** Cancelled when the invitation ends. */
  readonly #permitted = new CancelScope()

  constructor(session: GuestSession, stream: Stream, wire: Wire) {
    this.#session = session
    this.#outbox = new WatchOutbox(stream, wire, session.account.quota.bytes.refilled, (id) => this.#close(id))
    const reader = new FrameReader({ maxHeapBytes: MAX_REQUEST_BYTES, onFrame: (frame) => this.#onRequest(frame) })
    const unlink = session.account.onEnd?.(() => this.#permitted.cancel('the invitation has ended'))
    wire.onData = (bytes) => {
      try {
        return reader.push(bytes)
      } catch (error) {
        return wire.abort(error as Error)
      }
    }
    wire.onClose = () => {
      reader.stop()
      unlink?.()
      for (const id of this.#watches.keys()) this.#close(id)
    }
  }

  #onRequest(frame: unknown): void {
    const [id, functionId, key] = Array.isArray(frame) ? (frame as unknown[]) : []
    if (typeof id !== 'number' || !Number.isSafeInteger(id)) throw new ProtocolError('a watch has no id')
    this.#close(id)
    if (functionId === undefined) return
    if (typeof functionId !== 'string' || !WATCH_ID.test(functionId) || typeof key !== 'string')
      throw new ProtocolError('a watch has the wrong shape')
    this.#open(id, functionId, key)
  }

  #open(id: number, functionId: string, key: string): void {
    const { account, gateway, scope: connection } = this.#session
    const { quota } = account
    if (quota.unanswered >= quota.maxUnanswered)
      throw new LimitExceeded('GUEST_CALLS', 'too many refused watches wait for a page that does not read')
    const scope = new CallScope(connection, this.#permitted, NO_OPTIONS, 'watching')
    quota.unanswered += 1
    this.#watches.set(id, scope)
    const following = scope.run(() => this.#follow(id, functionId, key, scope))
    following.catch((error: unknown) => {
      // When the gateway stops, the page sees a lost connection, and watches elsewhere.
      if (this.#watches.get(id) !== scope || connection.cancelled) return
      this.#outbox.put(id, encodeFailure(explainFailure(error), gateway, false))
    })
  }

  async #follow(id: number, functionId: string, key: string, scope: CallScope): Promise<never> {
    const { runtime, account, guest } = this.#session
    const { quota } = account
    account.require(`call ${functionId}`, guest)
    quota.requireRoom()
    quota.watches += 1
    // At once, because the page's next request may need the place.
    scope.onCancel(() => {
      quota.watches -= 1
    })
    try {
      const entities = await guestEntities.of(runtime)!()
      return await entities.follow(functionId, key, scope, (bytes) => {
        if (!scope.cancelled) this.#outbox.put(id, bytes)
      })
    } catch (error) {
      account.throwIfEnded?.()
      throw error
    }
  }

  #close(id: number): void {
    const scope = this.#watches.get(id)
    if (scope === undefined) return
    this.#watches.delete(id)
    this.#outbox.drop(id)
    this.#session.account.quota.unanswered -= 1
    scope.cancel(WATCH_ENDED)
    scope.close()
  }
}
