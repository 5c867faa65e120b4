import { warnRarely } from '../../node/actor/warn-rarely.ts'
import { pause } from '../../node/async/wait-at-most.ts'
import {
  ActorDied,
  DeadlineExceeded,
  GreenroomError,
  InvalidArgument,
  NotGranted,
  ProtocolError,
  RemoteActorError,
} from '../../node/errors/errors.ts'
import { type CancelScope, untilCancelled } from '../../node/scopes/cancel-scope.ts'
import { now } from '../../node/scopes/clock.ts'
import { withNamedWait } from '../../node/scopes/waits.ts'
import type { Member } from '../../patterns/service/member.ts'
import { actingUser } from '../../rpc/access/users.ts'
import type { CallScope } from '../../rpc/caller/call-scope.ts'
import { refusesFunction, wasRefused } from '../../rpc/caller/refusals.ts'
import { kinds } from '../kind/kind.ts'
import { ENTITY_CALL_MS, type Refusal, type Reply } from '../kind/protocol.ts'
import type { KindReplicas } from '../routing/kind-replicas.ts'
import { actorPauseMs, isReplicaLost, NEWER_REPLICA_MS } from '../routing/retry-policy.ts'
import { StoreFailed } from '../store/store.ts'
import { isStart } from './starter.ts'

/**
 * The name under which refusals of pages' requests are kept. A replica whose code has no `allow` refuses users,
 * but serves the same function to actors.
 */
export function pageRefusalKey(functionId: string): string {
  return `${functionId} for pages`
}

/** The name under which the refusals of a call in this scope are kept. */
export function refusalKeyOf(functionId: string, scope: CancelScope): string {
  return actingUser(scope) === undefined ? functionId : pageRefusalKey(functionId)
}

/** Decides for one call or stream which replica is tried next, and when to give up. */
export class Attempts {
  readonly #replicas: KindReplicas
  readonly #functionId: string
  readonly #key: string | undefined
  readonly #scope: CallScope
  readonly #isStream: boolean
  /** The replicas that have failed since the last pause. */
  #skipped: Set<Member> | undefined
  /** The replicas whose code cannot serve this request. */
  #unable: Set<Member> | undefined
  #pauses = 0
  #failingSince: number | undefined
  #tooNewSince: number | undefined
  /** Why the last attempt failed. */
  #lastError: Error | undefined
  #isWithoutReplica = false
  /** Whether some attempt has an unknown outcome. */
  #mayHaveRun = false

  constructor(replicas: KindReplicas, functionId: string, key: string | undefined, scope: CallScope, isStream = false) {
    this.#isStream = isStream
    this.#replicas = replicas
    this.#functionId = functionId
    this.#key = key
    this.#scope = scope
  }

  /** A replica that can be called at once. If there is none, use {@link next}. */
  nextNow(): Member | undefined {
    const replica = this.#replicas.choose(this.#key, this.#functionId, this.#skipped)
    return replica?.isRegistered === true && !this.#scope.cancelled ? replica : undefined
  }

  /** Waits for a replica that will tell this actor before it drains. */
  async next(): Promise<Member> {
    for (;;) {
      const replica = await this.nextIfAny()
      if (replica !== undefined) return replica
      await this.#waitForReplica()
    }
  }

  /** Like {@link next}, but returns undefined while no actor serves the kind. */
  async nextIfAny(): Promise<Member | undefined> {
    const replicas = this.#replicas
    for (;;) {
      this.#scope.throwIfCancelled()
      const replica = replicas.choose(this.#key, this.#functionId, this.#skipped)
      this.#isWithoutReplica = replicas.candidates(this.#functionId).length === 0
      if (replica?.isRegistered === true) return replica
      if (replica !== undefined) await this.#register(replica)
      else if (this.#isWithoutReplica) return undefined
      else await this.pause()
    }
  }

  /** A stream has yielded, so earlier failures no longer count. */
  succeeded(): void {
    this.#skipped = undefined
    this.#failingSince = undefined
    this.#tooNewSince = undefined
    this.#lastError = undefined
    this.#pauses = 0
    this.#mayHaveRun = false
  }

  /** Counts an earlier attempt whose outcome is unknown. */
  countUnanswered(): void {
    this.#mayHaveRun = true
  }

  /** Passes over a replica that was lost or has refused the call. Throws any other error. */
  failed(replica: Member, error: unknown): void {
    this.#mayHaveRun ||= !wasRefused(error)
    // A replica may be found silent while a cancelled call waits for its answer.
    if (error instanceof ActorDied) this.#scope.throwIfCancelled()
    if (this.#scope.cancelled || !(isReplicaLost(error) || wasRefused(error))) throw error
    this.#skip(replica, error as Error)
    if (refusesFunction(error)) this.#excludeReplica(replica, error)
  }

  /** Passes over a replica whose store or code is at fault. Throws if no other replica would do better. */
  refused(replica: Member, refusal: Refusal): void {
    const { code, message } = refusal ?? {}
    this.#mayHaveRun ||= code === 'UNAVAILABLE' || code === 'STORE_FAILED'
    if (code === 'UNAVAILABLE') return this.#skip(replica, new StoreFailed(message, { isTransient: true }))
    if (code === 'STORE_FAILED') return this.#skipOrThrow(replica, new StoreFailed(message))
    if (code === 'FIELDS_STALE') return this.#skip(replica, new GreenroomError('FIELDS_STALE', message))
    if (code === 'FIELDS_FAILED') return this.#markUnable(replica, new GreenroomError('FIELDS_FAILED', message))
    if (code === 'UNKNOWN_FIELD') return this.#markUnable(replica, new InvalidArgument(message))
    if (code === 'STORE_MISMATCH' || code === 'OUT_OF_ORDER') throw new GreenroomError(code, message)
    if (code === 'NOT_ALLOWED') throw new NotGranted(undefined, message)
    if (code === 'UNREADABLE') throw new Error(message)
    if (code === 'CLOSED') {
      const closed = new NotGranted(undefined, message)
      this.#skip(replica, closed)
      return this.#excludeReplica(replica, closed)
    }
    if (code !== 'STATE_TOO_NEW')
      throw new ProtocolError(`${replica.portal.name} does not serve ${this.#functionId} as an entity`)
    const error = new GreenroomError('STATE_TOO_NEW', message)
    this.#skip(replica, error)
    // Real time, because gossip takes real time.
    this.#tooNewSince ??= performance.now()
    if (performance.now() - this.#tooNewSince > NEWER_REPLICA_MS) throw error
  }

  /** Makes an attempt on the caller's own store. After a timeout its outcome is unknown. */
  async atOwnStore(attempt: () => Promise<Reply>): Promise<Reply> {
    this.#mayHaveRun = true
    return await this.#scope.run(attempt)
  }

  /** Pauses after the caller's own store has not taken a start. Even a lasting fault does not end the call, because a replica may come. */
  async storeRefused({ code, message }: Refusal): Promise<void> {
    warnRarely(this.#replicas, 'store', `${this.#functionId} waits for a replica, because ${message}`)
    this.#lastError = new StoreFailed(message, { isTransient: code === 'UNAVAILABLE' })
    await this.pause()
  }

  /** Waits a little longer each time, and then tries all replicas again. */
  async pause(): Promise<void> {
    this.#checkStreamTimeout()
    const ms = actorPauseMs(this.#pauses)
    this.#pauses += 1
    if (ms > 0) await pause(ms, { scopes: [this.#scope] })
    this.#skipped = undefined
  }

  /** Replaces a timeout with its cause, if that is known. */
  explain(error: unknown): unknown {
    const explained = this.#scope.explain(error)
    return explained instanceof DeadlineExceeded ? (this.#cause(explained.ms) ?? explained) : explained
  }

  async #register(replica: Member): Promise<void> {
    try {
      await untilCancelled(this.#scope, replica.register())
      if (!replica.isRegistered) this.#replicas.probe(replica)
      if (replica.isDraining) this.#replicas.router.members.changed()
    } catch (error) {
      this.#scope.throwIfCancelled()
      replica.avoid(true)
      this.#skip(replica, error as Error)
    }
    if (!replica.isRegistered) this.#checkStreamTimeout()
  }

  async #waitForReplica(): Promise<void> {
    this.#checkStreamTimeout()
    const refusal = this.#replicas.refuseGuest(this.#functionId, this.#scope)
    if (refusal !== undefined) await refusal
    const { members } = this.#replicas.router
    const what = `waiting for an actor that serves ${this.#functionId}`
    await withNamedWait(what, async () => await members.untilChanged(ENTITY_CALL_MS, this.#scope))
  }

  #skip(replica: Member, error: Error): void {
    this.#skipped = (this.#skipped ?? new Set()).add(replica)
    this.#lastError = error
  }

  /** Passes over a replica that cannot serve this one request, as during a deploy. Throws once none can. */
  #markUnable(replica: Member, error: Error): void {
    this.#skipped = (this.#skipped ?? new Set()).add(replica)
    this.#unable = (this.#unable ?? new Set()).add(replica)
    if (this.#replicas.candidates(this.#functionId).every((one) => this.#unable!.has(one))) throw error
  }

  /** Remembers that a replica does not serve this call. Throws once none does. */
  #excludeReplica(replica: Member, error: unknown): void {
    replica.refused(this.#functionId)
    // A replica that has refused an earlier call may have granted the right since.
    const hasRefused = (one: Member): boolean => one.lacks(this.#functionId) && this.#skipped!.has(one)
    if (this.#replicas.candidates(this.#functionId).every(hasRefused)) throw error
  }

  /** A lasting fault may be this replica's own, such as a wrong password. So each replica is tried once. */
  #skipOrThrow(replica: Member, error: Error): void {
    this.#skip(replica, error)
    if (this.#replicas.choose(this.#key, this.#functionId, this.#skipped) === undefined) throw error
  }

  /** Throws once a stream has been failing for as long as a call's default timeout. A stream may have no deadline. */
  #checkStreamTimeout(): void {
    if (!this.#isStream) return
    this.#failingSince ??= now()
    if (now() - this.#failingSince < ENTITY_CALL_MS) return
    throw (
      this.#cause(ENTITY_CALL_MS) ??
      this.#lastError ??
      new DeadlineExceeded(ENTITY_CALL_MS, `calling ${this.#functionId}`)
    )
  }

  #cause(ms: number): Error | undefined {
    const last = this.#lastError
    if (last instanceof StoreFailed || (last instanceof GreenroomError && last.code === 'STATE_TOO_NEW')) return last
    // A refusal and NO_MEMBER say that the call has not run.
    if (this.#mayHaveRun) return undefined
    if (!this.#isWithoutReplica) return last instanceof RemoteActorError && wasRefused(last) ? last : undefined
    const [kind = '', name = ''] = this.#functionId.split('#')
    const forStarts = ". To start runs while no worker is up, give this process the workers' 'store' or GREENROOM_STORE"
    if (kinds.get(kind)?.workflow !== undefined)
      return new GreenroomError(
        'NO_MEMBER',
        `no actor served the workflow '${kind}' within ${ms} ms: put it into the modules of run() or startActor(), or deploy its file` +
          (isStart(kind, name) ? forStarts : ''),
      )
    return new GreenroomError(
      'NO_MEMBER',
      `no actor served the entities '${kind}' within ${ms} ms: put the result of entity() into the modules of run() or startActor(), or deploy its file`,
    )
  }
}
