import type { Stream } from '@libp2p/interface'
import { Cancelled, GreenroomError, LimitExceeded, ProtocolError } from '../../node/errors/errors.ts'
import { CancelScope } from '../../node/scopes/cancel-scope.ts'
import { releaseTooOld } from '../../node/system/release-floor.ts'
import { NO_OPTIONS } from '../../rpc/caller/call-options.ts'
import { CallScope } from '../../rpc/caller/call-scope.ts'
import { encodeFailure } from '../../rpc/codec/error-codec.ts'
import { FrameReader } from '../../rpc/wire/frame-reader.ts'
import type { Wire } from '../../rpc/wire/wire.ts'
import { guestEntities } from './guest-entities.ts'
import type { GuestSession } from './plan-request.ts'
import { screenFailure, screenValue } from './screen-errors.ts'
import { type Outgoing, WatchOutbox } from './watch-outbox.ts'

/** Heap bytes of a request, which has a function's id and a key. */
const MAX_REQUEST_BYTES = 16 * 1024
const WATCH_ID = /^[\w.-]{1,64}#\$(?:watch|presence)$/
/** Shared, because a stack for each would be most of the cost of closing a watch. */
const WATCH_ENDED = new Cancelled('the gateway', 'the watch has ended')
/** A value that many watches share is screened once for all pages that see the same errors. */
const screened = new WeakMap<Uint8Array, Map<unknown, Uint8Array>>()

interface Watch extends Outgoing {
  readonly functionId: string
  readonly key: string
  /** That of its current request to a replica. */
  scope: CancelScope | undefined
  /** `outdated`: the page has committed to the key since that request began, and its first value has not come yet. */
  state: 'refused' | 'opening' | 'outdated' | 'following' | 'failed'
}

/** Serves all watches of one page on one stream. */
export class GuestWatches {
  readonly #session: GuestSession
  readonly #outbox: WatchOutbox
  /** A watch stays until the page closes it, or its end has been sent. */
  readonly #watches = new Map<number, Watch>()
  /** Cancelled when the invitation or login ends. */
  readonly #permitted = new CancelScope()

  constructor(session: GuestSession, stream: Stream, wire: Wire) {
    this.#session = session
    this.#outbox = new WatchOutbox(stream, wire, session.account.quota, (id) => this.#close(id))
    const reader = new FrameReader({ maxHeapBytes: MAX_REQUEST_BYTES, onFrame: (frame) => this.#onRequest(frame) })
    const unlink = session.account.onEnd(() => this.#permitted.cancel('the rights have ended'))
    session.commits.watches = this
    wire.onData = (bytes) => {
      try {
        return reader.push(bytes)
      } catch (error) {
        return wire.abort(error as Error)
      }
    }
    wire.onClose = () => {
      reader.stop()
      unlink()
      for (const id of this.#watches.keys()) this.#close(id)
    }
  }

  /** Makes the watches of a key show the page's own commit. A replica's first value is never older than its request. */
  refresh(functionId: string, key: string): void {
    for (const watch of this.#watches.values()) {
      if (watch.key !== key || watch.functionId !== functionId) continue
      if (watch.state === 'following') this.#request(watch)
      else if (watch.state === 'opening') watch.state = 'outdated'
    }
  }

  #onRequest(frame: unknown): void {
    const [id, functionId, key, takesDeltas] = Array.isArray(frame) ? (frame as unknown[]) : []
    if (typeof id !== 'number' || !Number.isSafeInteger(id)) throw new ProtocolError('a watch has no id')
    this.#close(id)
    if (functionId === undefined) return
    if (typeof functionId !== 'string' || !WATCH_ID.test(functionId) || typeof key !== 'string')
      throw new ProtocolError('a watch has the wrong shape')
    const unopened = { scope: undefined, state: 'refused', sent: undefined, untoldCommits: 0 } as const
    this.#open({ id, functionId, key, ...unopened }, takesDeltas === true)
  }

  #open(watch: Watch, takesDeltas: boolean): void {
    const { account, gateway, guest } = this.#session
    const { quota } = account
    if (quota.unanswered >= quota.maxUnanswered)
      throw new LimitExceeded('GUEST_CALLS', 'too many refused watches wait for a page that does not read')
    quota.unanswered += 1
    this.#watches.set(watch.id, watch)
    // Such a page would take a difference for a whole value.
    if (!takesDeltas) return this.#outbox.put(watch, encodeFailure(pageTooOld(), gateway, false))
    try {
      account.require(`call ${watch.functionId}`, guest)
      quota.beginWatch()
    } catch (error) {
      return this.#sendEnd(watch, error)
    }
    this.#request(watch)
  }

  #request(watch: Watch): void {
    const connection = this.#session.scope
    const scope = new CallScope(connection, this.#permitted, NO_OPTIONS, 'watching')
    endRequest(watch)
    watch.scope = scope
    watch.state = 'opening'
    const following = scope.run(() => this.#follow(watch, scope))
    following.catch((error: unknown) => {
      // When the gateway stops, the page sees a lost connection, and watches elsewhere.
      if (watch.scope !== scope || connection.cancelled) return
      watch.state = 'failed'
      this.#sendEnd(watch, error)
    })
  }

  async #follow(watch: Watch, scope: CallScope): Promise<never> {
    const { runtime, account, commits } = this.#session
    const { count } = commits
    try {
      const entities = await guestEntities.of(runtime)!()
      return await entities.follow(watch.functionId, watch.key, scope, (bytes) => {
        if (!scope.cancelled) this.#onValue(watch, bytes, count)
      })
    } catch (error) {
      account.throwIfEnded?.()
      throw error
    }
  }

  /** @param commits the page's own commits before the request began */
  #onValue(watch: Watch, bytes: Uint8Array, commits: number): void {
    if (watch.state !== 'following') watch.untoldCommits = commits
    const { account } = this.#session
    const forms = screened.getOrInsertComputed(bytes, () => new Map())
    const screen = (): Uint8Array => screenValue(account, watch.functionId, bytes)
    this.#outbox.put(watch, forms.getOrInsertComputed(account.showError ?? account.allows('logs'), screen))
    if (watch.state === 'outdated') this.#request(watch)
    else watch.state = 'following'
  }

  #sendEnd(watch: Watch, error: unknown): void {
    const { account, gateway } = this.#session
    this.#outbox.put(watch, encodeFailure(screenFailure(account, watch.functionId, error), gateway, false))
  }

  #close(id: number): void {
    const { quota } = this.#session.account
    const watch = this.#watches.get(id)
    if (watch === undefined) return
    this.#watches.delete(id)
    this.#outbox.drop(watch)
    quota.unanswered -= 1
    if (watch.state !== 'refused') quota.endWatch()
    endRequest(watch)
  }
}

/** It bypasses `showError`, because it has nothing of the service's in it. */
function pageTooOld(): GreenroomError {
  const { code, message } = releaseTooOld('this page')
  return new GreenroomError(code, `${message}, or reload the page if that is done`)
}

function endRequest(watch: Watch): void {
  const { scope } = watch
  watch.scope = undefined
  scope?.cancel(WATCH_ENDED)
  scope?.close()
}
