import { randomInt } from 'node:crypto'
import { pause } from '../../../node/async/wait-at-most.ts'
import { ActorDied, Cancelled, GreenroomError, LimitExceeded, RemoteActorError } from '../../../node/errors/errors.ts'
import { now } from '../../../node/scopes/clock.ts'
import type { ActorRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import type { Portal } from '../../../rpc/caller/portal.ts'
import { wasRefused } from '../../../rpc/caller/refusals.ts'
import { MAX_CALL_ATTEMPTS } from '../../../rpc/caller/retry.ts'
import { findKeyMoved } from '../kind/key-moved.ts'
import { type Envelope, pathOf } from '../kind/kind.ts'
import { shardOf } from '../kind/shard-of.ts'
import { Lines, Place } from './line.ts'
import type { Link } from './link.ts'
import { KEY_WAIT_MS, Routes, type WaitingCall } from './routes.ts'

/** The codes of the refusals after which a call looks for the owner again. */
const ELSEWHERE: ReadonlySet<unknown> = new Set(['KEY_MOVED', 'DRAINING', 'CANCELLED', 'ACTOR_DIED'])

/** The pause before a stream starts once more, so that a key which keeps failing causes no busy loop. */
const REOPEN_MS = 50

export interface RoutedCall extends WaitingCall {
  readonly key: string
  readonly isStream: boolean
  readonly mayRepeat: boolean
  /** Makes the call, and settles when it has ended. */
  readonly attempt: (portal: Portal, envelope: Envelope) => Promise<unknown>
}

/**
 * Sends one actor's calls to the owners of one kind.
 *
 * A call does not wait for the reply to the previous one. It names that call, and the owner refuses it unless it has taken that.
 * A refused call is sent again behind the previous one.
 */
export class Router {
  readonly routes: Routes
  readonly #kind: string
  readonly #lines = new Lines()
  /** The start is random, because an owner keeps the serials of all callers in one table. */
  #serial = randomInt(2 ** 47)

  constructor(runtime: ActorRuntime, kind: string) {
    this.#kind = kind
    this.routes = new Routes(runtime, kind)
  }

  async send(call: RoutedCall): Promise<unknown> {
    const { key, scope, from, isStream } = call
    const shard = shardOf(key)
    // Each key is a caller of its own. Its calls must not wait behind those that a closing shard refuses.
    const place = isStream ? new Place(key) : this.#lines.enter(from === undefined ? key : `${from}\0${key}`)
    const isNested = from !== undefined
    const progress: Progress = {
      isNested,
      runs: 0,
      after: 0,
      waitsUntil: undefined,
      refusal: undefined,
      loss: undefined,
    }
    try {
      for (;;) {
        const link = this.#linkNow(place, shard, progress)
        if (link === undefined) {
          await this.#awaitLink(place, shard, call, progress)
          continue
        }
        progress.after = place.previous?.serial ?? 0
        place.onSent(++this.#serial, link)
        const portal = link.begin()
        try {
          return await call.attempt(portal, [place.serial, progress.after, isNested, key])
        } catch (error) {
          place.onReturned()
          this.#judge(call, link, scope.cancelled ? error : (link.lossOf(portal) ?? error), progress)
        } finally {
          link.end()
        }
        if (isStream && progress.runs > 1) await pause(REOPEN_MS, { scopes: [scope] })
      }
    } finally {
      if (!isStream) this.#lines.leave(place)
    }
  }

  /** A call may follow the previous one to its owner, unless it was refused behind that very attempt. */
  #linkNow({ previous }: Place, shard: number, { after, isNested }: Progress): Link | undefined {
    if (previous === undefined) return this.routes.of(shard, isNested)
    return previous.serial === after || previous.link?.isSilent === true ? undefined : previous.link
  }

  /** Waits until {@link #linkNow} may have an answer. */
  async #awaitLink(place: Place, shard: number, call: RoutedCall, progress: Progress): Promise<void> {
    const { scope } = call
    progress.waitsUntil ??= now() + KEY_WAIT_MS
    if (place.previous !== undefined) return await place.untilPreviousMoves(scope)
    try {
      await this.routes.find(shard, call, progress.waitsUntil, progress.refusal)
    } catch (error) {
      // `NO_MEMBER` would say that the call has not run.
      throw scope.cancelled ? error : (progress.loss ?? error)
    }
  }

  /** Returns if the call is to be sent again. */
  #judge({ key, scope, isStream, mayRepeat }: RoutedCall, link: Link, error: unknown, progress: Progress): void {
    if (scope.cancelled) throw error
    const cause = error instanceof RemoteActorError ? error.cause : error
    if (wasRefused(error)) {
      if (cause instanceof LimitExceeded) throw cause
      if (!(cause instanceof GreenroomError && ELSEWHERE.has(cause.code))) throw error
      // Behind another call, it may only have arrived out of order.
      if (progress.after === 0) this.routes.forget(shardOf(key), link, progress.isNested)
      progress.refusal = error instanceof ActorDied ? error : undefined
      return
    }
    const moved = findKeyMoved(error, pathOf(this.#kind, key))
    const hasStopped =
      error instanceof RemoteActorError && cause instanceof Cancelled && error.origin.id === link.record.peerId
    if (moved === undefined && !(error instanceof ActorDied) && !hasStopped) throw error
    // A key may close while its shard stays.
    if (moved === undefined) this.routes.forget(shardOf(key), link, true)
    progress.loss = moved ?? error
    progress.runs += 1
    if (!mayRepeat || (!isStream && progress.runs === MAX_CALL_ATTEMPTS)) throw progress.loss
    progress.waitsUntil = undefined
  }
}

/** What has happened to a call so far. */
interface Progress {
  readonly isNested: boolean
  /** The attempts that may have run. */
  runs: number
  /** The serial that its last attempt has followed. */
  after: number
  waitsUntil: number | undefined
  /** Why the owner could not be reached. */
  refusal: unknown
  loss: unknown
}
