import { gatewayLinkOf } from '../../features/guest/feature.ts'
import { areaLog } from '../../node/actor/log.ts'
import { showKey } from '../../node/actor/show-key.ts'
import { Condition } from '../../node/async/condition.ts'
import { CancelScope, currentScope, untilCancelled } from '../../node/scopes/cancel-scope.ts'
import { wallTime } from '../../node/scopes/clock.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { LazyState } from '../../nursery/runtime/runtime-state.ts'
import type { Member } from '../../patterns/service/member.ts'
import { actingUser } from '../../rpc/access/users.ts'
import { type Layered, NO_OPTIONS } from '../../rpc/caller/call-options.ts'
import { CallScope, isUsersCall } from '../../rpc/caller/call-scope.ts'
import { CALL_BY_ID } from '../../rpc/caller/portal.ts'
import { atCallSite } from '../../rpc/codec/call-site.ts'
import { decode } from '../../rpc/codec/codec.ts'
import { isQuery } from '../kind/address.ts'
import type { EntityCallOptions } from '../kind/entity-types.ts'
import {
  type CallOrder,
  ENTITY_CALL_MS,
  type Envelope,
  IDEMPOTENT_MS,
  isAnswer,
  LIST,
  PRESENCE,
  type QueryRequest,
  READ,
  type Refusal,
  type Reply,
  type WATCH,
} from '../kind/protocol.ts'
import type { Erased, EraseOptions } from '../kind/query-types.ts'
import type { StartOrder } from '../kind/run-requests.ts'
import type { KindReplicas } from '../routing/kind-replicas.ts'
import { ReplicaDirectory } from '../routing/replica-directory.ts'
import { pack, pathOf } from '../store/format.ts'
import { StoreFailed } from '../store/store.ts'
import { Invocation, newId, type Place } from '../transaction/invocation.ts'
import { trackSelfWait } from '../workflow/self-waits.ts'
import { Attempts, refusalKeyOf } from './attempts.ts'
import { routed } from './choose-view.ts'
import { CallWindow } from './call-window.ts'
import type * as Queries from './queries.ts'
import { streamFromReplicas } from './replica-stream.ts'
import { afterError, afterReply, type Round } from './round.ts'
import type { SharedWatches } from './shared-watches.ts'
import { isStart, Starter } from './starter.ts'

type Options = Layered<EntityCallOptions> & { readonly order?: CallOrder }

interface Target {
  readonly kind: string
  readonly key: string
  readonly path: string
}

interface CallRequest {
  readonly name: string
  readonly args: readonly unknown[]
  /** The function or step that makes the call. */
  readonly parent?: Invocation | undefined
  /** The call's idempotency id. */
  readonly id?: string | undefined
  readonly place?: Place | undefined
  /** Set if the call starts a run, except for a user. */
  readonly starter: Starter | undefined
  readonly startOrder: StartOrder | undefined
  /** Set if an attempt in a batch may have committed. */
  readonly unanswered?: { readonly callId: string; readonly expires: number } | undefined
}

interface Watched {
  readonly kind: string
  readonly name: typeof WATCH | typeof PRESENCE
  readonly key: string
}

/** Lets `checkWorkflows` see whether its scenario polls or waits. */
interface ClientTestHooks {
  onRead(kind: string, key: string): void
  wrapWatch(states: AsyncIterable<unknown>): AsyncGenerator<unknown, void>
}

const sharedWatches = new LazyState<SharedWatches>(async () => (await import('./shared-watches.ts')).SharedWatches)

let queries: Promise<typeof Queries> | undefined

/** Caches the module. Each `import()` resolves its file again, which takes as long as a small query. */
function loadQueries(): Promise<typeof Queries> {
  queries ??= import('./queries.ts')
  return queries
}

/** Stands in for the scope of a portal, which an entity's handle does not have. */
const NEVER = new CancelScope()

/** An actor's calls to entities. It repeats them until one replica has answered. */
export class EntityClient {
  readonly directory: ReplicaDirectory
  testHooks: ClientTestHooks | undefined
  readonly #runtime: ActorRuntime
  /** By peer id, for the replicas that have calls now. */
  readonly #windows = new Map<string, CallWindow>()
  /** By kind, the time up to which its store is known to have purged. It is in the future only after a wrong clock. */
  readonly #purged = new Map<string, number>()
  /** By workflow. */
  readonly #starters = new Map<string, Starter>()

  constructor(runtime: ActorRuntime) {
    this.#runtime = runtime
    this.directory = new ReplicaDirectory(runtime)
  }

  run(target: Target, name: string, args: readonly unknown[], options: Options): Promise<unknown> {
    const parent = Invocation.current()
    const id = options.id ?? (options.fresh === true ? undefined : parent?.idOf(target.path, name, args))
    const requests = parent?.of.step
    const starter = this.starterOf(target.kind, name)
    // An id, or the key of a run, makes a call commit once whatever its arguments.
    const place = id === undefined ? undefined : parent?.takePlace(target.path, name, id, !options.id && !starter)
    const send = (startOrder?: StartOrder): Promise<unknown> =>
      this.call(target, { name, args, parent, id, place, starter, startOrder }, options)
    const call = starter === undefined ? send : (): Promise<unknown> => starter.inOrder(send)
    return requests === undefined ? call() : requests.retryThroughOutage(call, id !== undefined && mayWait(options))
  }

  read(kind: string, key: string, options: Options): Promise<unknown> {
    this.testHooks?.onRead(kind, key)
    const requests = Invocation.current()?.of.step
    const read = (): Promise<unknown> => this.#read(kind, key, options)
    return requests === undefined ? read() : requests.retryThroughOutage(read, mayWait(options))
  }

  /** Counts as a nested call of the running function, if any, until the returned function is called. */
  beginWait(path: string): () => void {
    const waits = Invocation.current()?.waits
    waits?.push(path)
    return () => waits?.splice(waits.indexOf(path), 1)
  }

  /** Makes the attempts of one call. round.ts decides what follows each, so that the call commits once. */
  async call(target: Target, request: CallRequest, options: Options): Promise<unknown> {
    const { kind, key, path } = target
    const { name, args, parent, starter, startOrder, unanswered } = request
    const functionId = `${kind}#${name}`
    const chain = parent?.chainTo(path) ?? []
    const callId = unanswered?.callId ?? newId()
    const replicas = this.directory.replicasOf(kind)
    const scope = openCallScope(functionId, key, request, options)
    const attempts = new Attempts(replicas, refusalKeyOf(functionId, scope), key, scope)
    let round: Round = { number: 0, isRepeat: unanswered !== undefined }
    let expires = unanswered?.expires ?? 0
    if (round.isRepeat) attempts.countUnanswered()
    let { order } = options
    let changed: Refusal
    parent?.waits.push(path)
    try {
      // A nested call commits by itself, so it must not follow from a state that may yet be refused.
      if (parent?.isDurable !== undefined) await untilCancelled(scope, parent.isDurable)
      for (;;) {
        const replica =
          attempts.nextNow() ?? (await (starter?.canStore === true ? attempts.nextIfAny() : attempts.next()))
        if (!round.isRepeat) expires = this.#newExpiry(kind, options)
        const withId = idOfEnvelope(request, options, expires)
        const fields = [key, callId, round.number, expires, round.isRepeat, withId, chain] as const
        const envelope: Envelope =
          startOrder !== undefined ? [...fields, order, startOrder] : order === undefined ? fields : [...fields, order]
        order &&= asSentBefore(order)
        let reply: Reply
        if (replica === undefined) reply = await attempts.atOwnStore(() => starter!.store(name, envelope, args))
        else {
          const window = this.#windowOf(replica)
          const held = window.acquire(path, functionId, parent !== undefined, scope)
          if (held !== undefined) await held
          try {
            // The replica may have drained or fallen silent meanwhile.
            if (held !== undefined && attempts.nextNow() !== replica) continue
            if (starter !== undefined) starter.lastReplica = replica.record
            reply = await this.send(replicas, replica, functionId, [envelope, ...args], scope)
          } catch (error) {
            attempts.failed(replica, error)
            round = afterError(round, error)
            continue
          } finally {
            window.release(path)
            if (window.isIdle) this.#windows.delete(replica.record.peerId)
          }
        }
        if (isAnswer(reply)) {
          if (options.id === undefined) reportToParent(parent, functionId, reply[1])
          return reply[0]
        }
        if (reply?.code === 'CHANGED_CALL') {
          changed = reply
          break
        }
        if (reply?.code === 'EXPIRED') this.#recordPurged(kind, reply.purged)
        const next = afterReply(round, reply)
        round = next.round
        if (next.action === 'fail') throw new StoreFailed(reply.message)
        if (next.action === 'retry') continue
        if (next.action === 'backOff') await attempts.pause()
        else if (replica === undefined) await attempts.storeRefused(reply)
        else attempts.refused(replica, reply)
      }
    } catch (error) {
      throw atCallSite(replicas.router.count(attempts.explain(error)))
    } finally {
      parent?.waits.splice(parent.waits.indexOf(path), 1)
      scope.close()
    }
    return await this.call(target, { ...request, place: await parent!.swapPlace(changed) }, options)
  }

  /** When a new receipt may be purged: after the call's timeout, and later than all that the store has purged. */
  #newExpiry(kind: string, { timeoutMs = ENTITY_CALL_MS }: Options): number {
    return Math.ceil(Math.max(wallTime(), this.#purged.get(kind) ?? 0) + timeoutMs + 1)
  }

  #recordPurged(kind: string, purged: number | undefined): void {
    this.#purged.set(kind, Math.max(this.#purged.get(kind) ?? 0, purged ?? 0))
  }

  /** @param endsAtDrain set for another actor's watch, which would hold up this actor's drain */
  watch(watched: Watched, options: Options, endsAtDrain: boolean): AsyncGenerator<unknown, void> {
    const states = this.#watch(watched, options, endsAtDrain)
    return this.testHooks?.wrapWatch(states) ?? states
  }

  async *#watch(watched: Watched, options: Options, endsAtDrain: boolean): AsyncGenerator<unknown, void> {
    const scope = new CallScope(currentScope(), NEVER, options, `watching an entity '${watched.kind}'`)
    scope.key = watched.key
    const changed = new Condition()
    let newest: readonly [unknown] | undefined
    let last: string | undefined
    let end: { readonly error?: unknown } | undefined
    const finish = (how: NonNullable<typeof end>): void => {
      end ??= how
      changed.notify()
    }
    const participant = { onBegin: async (): Promise<void> => finish({}) }
    const { drain } = this.#runtime
    if (endsAtDrain && drain.hasBegun) finish({})
    if (endsAtDrain) drain.participants.add(participant)
    // The watch reads ahead, so that the stream's buffer holds no old states for a slow reader.
    const keepNewest = (state: unknown): void => {
      const packed = pack(state, 'state')
      if (packed !== last) newest = [state]
      last = packed
      changed.notify()
    }
    const following = this.#follow(watched, scope, keepNewest).catch((error: unknown) => finish({ error }))
    trackSelfWait(this.#runtime, watched.kind, watched.key, following)
    try {
      for (;;) {
        await changed.until(() => newest !== undefined || end !== undefined)
        if (end !== undefined && !('error' in end)) return
        if (newest === undefined || scope.cancelled) {
          // A cancel ends the stream too, which sets the error.
          await following
          throw end?.error
        }
        const [state] = newest
        newest = undefined
        yield state
      }
    } finally {
      drain.participants.delete(participant)
      scope.cancel('the watch has ended')
      await following
      scope.close()
    }
  }

  /** Follows a key on a stream that it shares with other watches. `onValue` receives encoded values. */
  async followShared(
    { kind, name, key }: Watched,
    scope: CallScope,
    onValue: (bytes: Uint8Array) => void,
  ): Promise<never> {
    // At the replica, an invalid key would fail the whole stream.
    pathOf(kind, key)
    const shared = await sharedWatches.load(this.#runtime)
    return await shared.follow(
      { replicas: this.directory.replicasOf(kind), functionId: `${kind}#${name}`, key, onValue },
      scope,
    )
  }

  /** Yields the entities of a list or query, or else only their count. */
  async *list(kind: string, request: QueryRequest): AsyncGenerator<unknown, void> {
    const scope = new CallScope(currentScope(), NEVER, NO_OPTIONS, `listing the entities '${kind}'`)
    try {
      if (isQuery(request)) yield* (await loadQueries()).query(this.directory.replicasOf(kind), kind, request, scope)
      else yield* this.#listByKeys(kind, request, scope)
    } finally {
      scope.close()
    }
  }

  async erase(kind: string, options: EraseOptions): Promise<Erased> {
    const scope = new CallScope(currentScope(), NEVER, NO_OPTIONS, `erasing entities '${kind}'`)
    try {
      return await (await loadQueries()).erase(this.directory.replicasOf(kind), kind, options, scope)
    } finally {
      scope.close()
    }
  }

  async *#listByKeys(kind: string, range: QueryRequest, scope: CallScope): AsyncGenerator<unknown, void> {
    let rest = range
    for await (const page of this.#stream(kind, LIST, undefined, scope, () => rest)) {
      const rows = page as { key: string; state: unknown }[]
      if (rows.length === 0) return
      rest = { ...range, after: rows.at(-1)!.key }
      if (actingUser(scope) === undefined) yield* rows
      else for (const { key, state } of rows) yield { key, state: decode(state as Uint8Array) }
    }
  }

  /** Only a feed serves users and presence. A guest cannot open a feed, so a member opens it for the guest. */
  async #follow(watched: Watched, scope: CallScope, onValue: (value: unknown) => void): Promise<void> {
    const { kind, name, key } = watched
    const needsFeed = name === PRESENCE || actingUser(scope) !== undefined
    if (needsFeed && gatewayLinkOf(this.#runtime) === undefined)
      await scope.translate(this.followShared(watched, scope, (bytes) => onValue(decode(bytes))))
    else for await (const value of this.#stream(kind, name, key, scope, () => key)) onValue(value)
  }

  /**
   * Returns the workflow's starter if the call is a start. A user's start has no starter, because only a replica asks
   * `allow`.
   */
  starterOf(kind: string, name: string): Starter | undefined {
    if (!isStart(kind, name) || actingUser(currentScope()) !== undefined) return undefined
    return this.#starters.getOrInsertComputed(kind, () => new Starter(this.#runtime, kind))
  }

  #windowOf({ record: { peerId } }: Member): CallWindow {
    return this.#windows.getOrInsertComputed(peerId, () => new CallWindow())
  }

  async #read(kind: string, key: string, { signals, timeoutMs = ENTITY_CALL_MS }: Options): Promise<unknown> {
    const scope = new CallScope(currentScope(), NEVER, { signals, timeoutMs }, `reading an entity '${kind}'`)
    scope.key = key
    const functionId = `${kind}#${READ}`
    const replicas = this.directory.replicasOf(kind)
    const attempts = new Attempts(replicas, refusalKeyOf(functionId, scope), key, scope)
    try {
      for (;;) {
        const replica = await attempts.next()
        const sent = this.send(replicas, replica, functionId, [routed(key, scope)], scope)
        const reply = await sent.catch((error: unknown) => attempts.failed(replica, error))
        if (reply === undefined) continue
        if (isAnswer(reply)) return reply[0]
        attempts.refused(replica, reply)
      }
    } catch (error) {
      throw atCallSite(attempts.explain(error))
    } finally {
      scope.close()
    }
  }

  /** Makes one request. It rejects with ActorDied if the replica falls silent. */
  send<Result = Reply>(
    replicas: KindReplicas,
    replica: Member,
    functionId: string,
    args: unknown[],
    scope: CallScope,
  ): Promise<Result> {
    const { router } = replicas
    const outcome = scope.run(() => replica.portal[CALL_BY_ID](functionId, args))
    return router.follow(replica, replicas.whileAnswering(replica, outcome), (error) => {
      router.fail(replica, refusalKeyOf(functionId, scope), error)
      throw error
    }) as Promise<Result>
  }

  #stream(
    kind: string,
    name: string,
    key: string | undefined,
    scope: CallScope,
    argument: () => unknown,
  ): AsyncGenerator<unknown, never> {
    const functionId = `${kind}#${name}`
    const open = (portal: Member['portal']): AsyncIterable<unknown> =>
      portal.stream(functionId, routed(argument(), scope))
    return streamFromReplicas(this.directory.replicasOf(kind), { functionId, key, open }, scope)
  }
}

function openCallScope(functionId: string, key: string, { parent }: CallRequest, options: Options): CallScope {
  const { signals, timeoutMs = ENTITY_CALL_MS, graceMs } = options
  // The error of a nested call may reach a guest or a user, who must not learn which keys a function calls.
  const doing = parent === undefined ? `calling ${functionId} of ${showKey(key)}` : `calling ${functionId}`
  const scope = new CallScope(currentScope(), NEVER, { signals, timeoutMs, graceMs }, doing)
  scope.isUsers = isUsersCall(functionId, scope.opener)
  scope.key = key
  return scope
}

function asSentBefore([token, after, closes]: CallOrder): CallOrder {
  return [token, after, closes, false]
}

/** Lets the calling function warn that its earlier attempt has made this call already, or a different call in its place. */
function reportToParent(parent: Invocation | undefined, functionId: string, isEarlier: boolean | undefined): void {
  if (isEarlier === true) parent?.skipped.push(functionId)
  // The run or the replica is from before the refusal of such calls.
  if (isEarlier === false)
    areaLog('store').warn(
      `the step '${parent?.of.name}' has committed ${functionId} again with other arguments: use with({ id })`,
    )
}

/** Whether a step's request may wait for the end of an outage. A request with its own timeout or signal may not. */
function mayWait({ timeoutMs, signals }: Options): boolean {
  return timeoutMs === undefined && signals.length === 0
}

/** The idempotency id of an envelope, with its receipt's expiry. @param expires the expiry of the round's receipt */
function idOfEnvelope({ id, parent, place }: CallRequest, options: Options, expires: number): Envelope[5] {
  if (id === undefined) return null
  const sentAt = expires - (options.timeoutMs ?? ENTITY_CALL_MS)
  const wanted = options.id === undefined ? parent!.of.rerunsUntil : sentAt + IDEMPOTENT_MS
  // The parent may have begun before the clock was set back.
  const idExpires = Math.max(expires, Math.ceil(Math.min(wanted, sentAt + 2 * IDEMPOTENT_MS)))
  if (place?.mark !== undefined) return [id, idExpires, place.step, place.mark]
  return place?.step === undefined ? [id, idExpires] : [id, idExpires, place.step]
}
