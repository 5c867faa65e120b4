import type { ActorStats } from '../../node/actor/actor-stats.ts'
import { type CancelScope, currentScope } from '../../node/scopes/cancel-scope.ts'
import { isCancellationError } from '../../node/scopes/cancellation-errors.ts'
import { inContextCopy } from '../../node/scopes/saved-context.ts'
import {
  type ActorRef,
  type Cancelled,
  GreenroomError,
  InvalidArgument,
  LimitExceeded,
  NotExposed,
} from '../../node/errors/errors.ts'
import { describeLookalike } from '../../node/input/names.ts'
import type { Guard } from '../access/guard.ts'
import type { Right } from '../access/rights.ts'
import { findLent } from '../access/loans.ts'
import { isInvoke } from '../builtins.ts'
import { MAX_UNCHECKED_BYTES, valueBudget } from '../codec/heap-budget.ts'
import { waitAtMost } from '../../node/async/wait-at-most.ts'
import type { BroadcastRelay } from './broadcast-relay.ts'
import { type Builtins } from '../functions/builtins.ts'
import { isBuiltin } from '../functions/define-builtin.ts'
import {
  type AnyFunction,
  type ExposedFunction,
  exposedAs,
  exposedNamespace,
  type FunctionKind,
} from '../functions/exposed.ts'
import type { TreeAuth } from '../wire/tree-auth.ts'
import type { Violations } from '../wire/violations.ts'
import type { CallKind, FunctionDescription } from '../wire/protocol.ts'
import { refuseLane, ServedLane } from './served-lane.ts'
import type { Dispatcher, GuestLoad } from './dispatcher.ts'
import { heldUntil, Task } from './task.ts'
import { RecentErrors } from '../stats/recent-errors.ts'
import { type CallServed, type CallCounter, type CallOutcome, type BatchTime, Stats } from '../stats/stats.ts'
import { StreamArrivals } from '../streams/stream-arrivals.ts'
import { LatestCalls } from './time-slice.ts'
import type { Wire } from '../wire/wire.ts'
import { debugHooks } from '../debug-hooks.ts'
import { readBorrowedId } from '../access/loan-ids.ts'
import { type InterceptedCall, interceptorsFor, mayIntercept } from '../functions/intercept.ts'
import { interceptServed } from './intercept-served.ts'

/** Lanes, the channels that carry calls, from one peer. One more closes the oldest. @limit Connections */
// A peer needs more than one only while it reconnects.
export const MAX_LANES_PER_PEER = 8

/**
 * How long a stopping root waits for peers to read its replies. A child waits for its grace period instead.
 * @limit Internal
 */
const REPLIES_READ_MS = 500

/** The callers that a draining actor refuses. */
export type Refused = 'all' | 'other trees'

export interface CalleeOptions {
  readonly self: ActorRef
  /** The scope that tasks run in: the actor's. */
  readonly scope: CancelScope
  readonly violations: Violations
  readonly treeAuth: TreeAuth
  readonly stats: Stats
  readonly relays: BroadcastRelay
  readonly builtins: Builtins
  readonly borrow?: Dispatcher['borrow']
  /** Set if the callers are guests. `screen` takes the guard's place in {@link Dispatcher.screen}. */
  readonly guests?: { readonly load: GuestLoad; readonly screen: (functionId: string) => number }
  readonly isAlive?: (peer: string) => boolean
  /** A peer asked the whole actor to end. */
  readonly onCancelActor: (reason: Cancelled, peer: string) => void
}

/** Serves calls. Each runs as a task in its own scope, which is cancelled if the caller cancels or disconnects. */
export class Callee {
  readonly builtins: Builtins
  /** The actor's scope. */
  readonly scope: CancelScope
  readonly #options: CalleeOptions
  readonly #allowed = new Set<string>()
  readonly #arrivals: StreamArrivals
  readonly #lanes = new Map<string, Set<ServedLane>>()
  readonly #dispatcher: Dispatcher
  /** Tasks started by `perform`, with their caller's peer id. */
  readonly #invoked = new Map<Task, string>()
  #running = 0
  #lastStats: { readonly at: BatchTime; readonly stats: ActorStats } | undefined
  #idle: PromiseWithResolvers<void> | undefined
  #silent: Cancelled | undefined
  #refused: Refused | undefined
  #held: PromiseWithResolvers<void> | undefined
  #nameOf: ((peer: string) => string | undefined) | undefined
  #refusalOf: ((peer: string) => string | undefined) | undefined

  constructor(options: CalleeOptions) {
    this.#options = options
    this.builtins = options.builtins
    this.scope = options.scope
    this.#arrivals = new StreamArrivals((peer) => options.violations.streamRefused(peer), options.isAlive)
    this.#dispatcher = {
      self: options.self,
      scope: options.scope,
      arrivals: this.#arrivals,
      relays: options.relays,
      builtins: options.builtins,
      guard: undefined,
      borrow: options.borrow,
      guests: options.guests?.load,
      budget: options.guests?.load.heap ?? valueBudget,
      screen: options.guests?.screen ?? ((functionId, peer) => this.#screen(functionId, peer)),
      admit: (functionId, kind, peer) => this.#admit(functionId, kind, peer),
      stats: options.stats,
      describe: () => this.describe(),
      readStats: () => this.#readStats(),
      latest: new LatestCalls(),
      cancelActor: (reason, peer) => options.onCancelActor(reason, peer),
      isSilent: (reason) => reason !== undefined && reason === this.#silent,
      began: (task) => this.#began(task),
      ended: (task, outcome, error) => this.#ended(task, outcome, error),
    }
  }

  /** Adds a namespace to the allow-list: nothing else can be called, whatever was imported. */
  allow(namespace: string): void {
    this.#allowed.add(namespace)
  }

  /** Lets interceptors see the names of callers. */
  nameCallers(nameOf: (peer: string) => string | undefined): void {
    this.#nameOf = nameOf
  }

  /** Refuses the new lanes of each peer for which `whyOf` gives a reason. The peer's calls fail with that text. */
  refuseCallers(whyOf: (peer: string) => string | undefined): void {
    this.#refusalOf = whyOf
  }

  /** From now on, the guard decides on every request. */
  setGuard(guard: Guard): void {
    this.#dispatcher.guard = guard
    for (const lanes of this.#lanes.values()) for (const lane of lanes) lane.greetGuard()
  }

  /** Whether a peer has a right here. Without a guard, every member has all. */
  peerHas(peer: string, right: Right): boolean {
    return this.#dispatcher.guard?.allows(peer, right) ?? true
  }

  /** A peer's unanswered calls, or undefined if it has no lane. */
  tasksOf(peer: string): Task[] | undefined {
    const lanes = this.#lanes.get(peer)
    return lanes && [...lanes].flatMap((lane) => [...lane.tasks()])
  }

  /** Lists the functions on the allow-list. */
  describe(): FunctionDescription[] {
    return [...this.#allowed]
      .flatMap((namespace) => [...(exposedNamespace(namespace)?.values() ?? [])])
      .filter(({ id }) => this.#exposed(id) !== undefined)
      .map(({ id, kind }) => ({ id, kind }))
  }

  /** Serves one peer's lane until it closes; closing it cancels every task that the peer asked for. */
  acceptLane(wire: Wire, peer: string): void {
    const refusal = this.#refusalOf?.(peer)
    if (refusal !== undefined) return refuseLane(wire, refusal)
    this.#evictOldestLane(peer)
    const lanes = this.#lanes.getOrInsert(peer, new Set())
    const leave = (lane: ServedLane): void => {
      lanes.delete(lane)
      if (lanes.size === 0 && this.#lanes.get(peer) === lanes) this.#lanes.delete(peer)
    }
    lanes.add(new ServedLane(wire, peer, this.#dispatcher, this.#options.treeAuth.forPeer(peer), leave))
  }

  /** Takes a stream that a peer opened for one of its calls. */
  acceptStream(wire: Wire, peer: string): void {
    this.#arrivals.accept(wire, peer)
  }

  /**
   * Runs an exposed function inside the task of a `call` or `stream` built-in. It is checked, counted and listed like a
   * direct call.
   *
   * @throws NotExposed, InvalidArgument if the function is not served or has another kind
   */
  perform(peer: string, functionId: string, kind: FunctionKind, args: readonly unknown[]): unknown {
    const { call } = this.#admit(functionId, kind, peer)
    const parent = currentScope()
    const task = new Task(parent, parent instanceof Task ? parent.id : 0, functionId, peer)
    if (parent instanceof Task) task.meta = parent.meta
    this.#began(task)
    this.#invoked.set(task, peer)
    const ended = (outcome: CallOutcome, error?: unknown): void => {
      task.end(error)
      this.#invoked.delete(task)
      this.#ended(task, outcome, error)
    }
    return kind === 'stream' ? runStream(task, call, args, ended) : runValue(task, call, args, ended)
  }

  /**
   * Suppresses replies to calls that this cancel ends. Their callers see the connection close and report the actor's
   * death. Other errors that tasks throw during the cancel are still sent.
   */
  silence(reason: Cancelled): void {
    this.#silent = reason
  }

  /** Whether a caller has proved that it belongs to this actor's tree. */
  isSameTree(peer: string): boolean {
    return [...(this.#lanes.get(peer) ?? [])].some((lane) => lane.sameTree)
  }

  /** Refuses further calls with `DRAINING`, except those of built-ins. */
  refuseCalls(callers: Refused): void {
    this.#refused = callers
  }

  /** The calls that run user code and have not sent their whole reply. */
  *userCalls(): Generator<Task> {
    for (const lanes of this.#lanes.values())
      for (const lane of lanes)
        for (const task of lane.tasks()) if (this.builtins.runsUserCode(task.functionId)) yield task
  }

  /** Whether a connected peer has made such a call. */
  hasServed(peer: string): boolean {
    return [...(this.#lanes.get(peer) ?? [])].some((lane) => lane.hasUserCalls)
  }

  /** Makes calls wait for {@link releaseCalls}, except those of built-ins. */
  holdCalls(): void {
    this.#held ??= Promise.withResolvers()
  }

  releaseCalls(): void {
    this.#held?.resolve()
    this.#held = undefined
  }

  /** The calls that run here. */
  activeCalls(): CallServed[] {
    const invoked = [...this.#invoked].flatMap(([{ functionId, began }, peer]) =>
      began === undefined ? [] : [{ functionId, peer, since: began.at }],
    )
    return [...this.#lanes.values()]
      .flatMap((lanes) => [...lanes].flatMap((lane) => [...lane.activeCalls()]))
      .concat(invoked)
  }

  /** Resolves when every task that runs now has replied. */
  async idle(): Promise<void> {
    if (this.#running === 0) return
    this.#idle ??= Promise.withResolvers<void>()
    await this.#idle.promise
  }

  /**
   * Waits for the already cancelled tasks to reply, closes the lanes, and waits for peers to read the replies. The last
   * wait is needed because libp2p drops undelivered data when a connection closes.
   *
   * @param readMs milliseconds to wait for the peers
   */
  async close(readMs: number = REPLIES_READ_MS): Promise<void> {
    await this.idle()
    const all = [...this.#lanes.values()].flatMap((lanes) => [...lanes])
    const read = Promise.all(all.map(async (lane) => await lane.ended))
    for (const lane of all) lane.close()
    this.#arrivals.close()
    await waitAtMost(readMs, read)
  }

  /** Evicts the oldest lane, which most likely belongs to a connection that died unnoticed. */
  #evictOldestLane(peer: string): void {
    const [oldest, ...others] = this.#lanes.get(peer) ?? []
    if (oldest === undefined || others.length < MAX_LANES_PER_PEER - 1) return
    this.#options.violations.streamRefused(peer)
    oldest.abort(new LimitExceeded('MAX_LANES_PER_PEER', `${MAX_LANES_PER_PEER} lanes of one peer are open`))
  }

  /** Reading the counters is slow, so requests in one batch share a snapshot. */
  #readStats(): ActorStats {
    const { stats, guests } = this.#options
    const now = stats.now()
    // A gateway's counters are those of all its guests, so a guest gets empty ones.
    if (this.#lastStats?.at !== now)
      this.#lastStats = { at: now, stats: (guests === undefined ? stats : new Stats()).read() }
    return this.#lastStats.stats
  }

  #began(task: Task): void {
    const { stats, guests } = this.#options
    this.#running += 1
    if (guests !== undefined) guests.load.unanswered += 1
    const counter = this.#counterOf(task.functionId)
    if (counter === undefined) return
    task.began = stats.now()
    task.counter = counter
    counter.begin()
  }

  /** Returns `undefined` for built-ins, which are not counted. */
  #counterOf(functionId: string): CallCounter | undefined {
    const { stats } = this.#options
    const known = stats.known(functionId)
    if (known !== undefined) return known
    const exposed = this.#exposed(functionId)
    if (exposed !== undefined) return stats.served(exposed.id, exposed.kind)
    return isBuiltin(functionId) ? undefined : stats.unnamed
  }

  #ended({ counter, began, peer }: Task, outcome: CallOutcome, error: unknown): void {
    if (outcome === 'failed' && counter !== undefined) {
      counter.errors ??= new RecentErrors()
      counter.errors.add(error, peer)
    }
    if (counter !== undefined && began !== undefined) this.#options.stats.servedEnded(counter, began, outcome)
    this.#running -= 1
    if (this.#options.guests !== undefined) this.#options.guests.load.unanswered -= 1
    if (this.#running > 0 || this.#idle === undefined) return
    this.#idle.resolve()
    this.#idle = undefined
  }

  /** Looks up a function on the allow-list. */
  #exposed(functionId: string): ExposedFunction | undefined {
    const exposed = exposedAs(functionId, this.scope)
    return exposed !== undefined && this.#allowed.has(exposed.namespace) ? exposed : undefined
  }

  #screen(functionId: string, peer: string): number {
    const { guard } = this.#dispatcher
    if (guard === undefined) return Infinity
    if (this.builtins.needsArguments(functionId))
      return isInvoke(functionId) && guard.allows(peer, 'any call') ? Infinity : MAX_UNCHECKED_BYTES
    guard.admit({ peer, needs: undefined }, functionId, [], this.builtins)
    return Infinity
  }

  #admit(functionId: string, kind: CallKind, peer: string): ExposedFunction {
    const exposed = this.#exposed(functionId) ?? this.builtins.find(functionId, peer, kind)
    if (exposed === undefined) {
      const lent = findLent(functionId, kind, peer)
      if (lent === undefined) throw this.#notExposedError(functionId, peer)
      return this.#intercepted(lent, readBorrowedId(functionId)!.functionId, kind, peer)
    }
    if (this.#refused !== undefined && !isBuiltin(functionId) && (this.#refused === 'all' || !this.isSameTree(peer)))
      throw this.#drainingError(functionId)
    if ((kind === 'stream') === (exposed.kind === 'stream')) {
      const wrapped = debugHooks?.wrap(exposed) ?? exposed
      if (this.#held !== undefined && !isBuiltin(functionId))
        return this.#afterHold(this.#held.promise, wrapped, kind, peer)
      return mayIntercept() ? this.#intercepted(wrapped, functionId, kind, peer) : wrapped
    }
    this.#options.stats.callsRefused += 1
    if (kind === 'stream')
      throw new InvalidArgument(`${exposed.id} is not an async function*: call it as a function, not as a stream`)
    throw new InvalidArgument(`${exposed.id} is a stream: call it as one, with portal.stream or named(id, 'stream')`)
  }

  /** A held call also passes the interceptors that are added while it waits, as by the actor's set-up. */
  #afterHold(released: Promise<void>, exposed: ExposedFunction, kind: CallKind, peer: string): ExposedFunction {
    const call = (...args: unknown[]): unknown => this.#intercepted(exposed, exposed.id, kind, peer).call(...args)
    return heldUntil(released, { ...exposed, call })
  }

  #intercepted(exposed: ExposedFunction, functionId: string, kind: CallKind, id: string): ExposedFunction {
    const interceptors = interceptorsFor('serve', functionId, this.scope)
    // A gateway only forwards the calls of guests.
    if (interceptors === undefined || this.#options.guests !== undefined) return exposed
    const peer = { name: this.#nameOf?.(id), id }
    return interceptServed(interceptors, exposed, { functionId, kind: kind as InterceptedCall['kind'], peer })
  }

  #drainingError(functionId: string): GreenroomError {
    this.#options.stats.callsRefused += 1
    return new GreenroomError(
      'DRAINING',
      `${this.#options.self.name} is draining and did not start ${functionId}: call another actor`,
    )
  }

  #notExposedError(functionId: string, peer: string): NotExposed {
    this.#options.stats.callsRefused += 1
    // The hints below name other functions.
    if (this.#dispatcher.guard?.allows(peer, 'call *') === false)
      return new NotExposed(functionId, `${this.#options.self.name} does not expose ${functionId}`)
    const difference = describeLookalike(
      functionId,
      this.describe().map(({ id }) => id),
    )
    if (difference !== undefined)
      return new NotExposed(functionId, `${this.#options.self.name} does not expose ${functionId}: ${difference}`)
    const known = [...this.#allowed].join(', ') || 'nothing'
    return new NotExposed(
      functionId,
      `${this.#options.self.name} does not expose ${functionId} (it serves ${known}): ` +
        'expose the function in its module and give that module to the actor that has to serve it',
    )
  }
}

async function runValue(
  task: Task,
  call: AnyFunction,
  args: readonly unknown[],
  ended: (outcome: CallOutcome, error?: unknown) => void,
): Promise<unknown> {
  try {
    const value: unknown = await inContextCopy(() => task.run(async () => await call(...args)))
    ended('succeeded')
    return value
  } catch (error) {
    ended(isCancellationError(error, task.reason) ? 'cancelled' : 'failed', error)
    throw error
  }
}

async function* runStream(
  task: Task,
  call: AnyFunction,
  args: readonly unknown[],
  ended: (outcome: CallOutcome, error?: unknown) => void,
): AsyncGenerator<unknown> {
  let outcome: CallOutcome = 'cancelled'
  let failure: unknown
  const items = task.run(() => (call(...args) as AsyncIterable<unknown>)[Symbol.asyncIterator]())
  try {
    for (;;) {
      // A generator runs in the scope of the code that calls next().
      const { done, value } = await task.run(async () => await items.next())
      if (done) {
        outcome = 'succeeded'
        return
      }
      yield value
    }
  } catch (error) {
    if (!isCancellationError(error, task.reason)) outcome = 'failed'
    failure = error
    throw error
  } finally {
    try {
      await task.run(async () => await items.return?.())
    } finally {
      ended(outcome, failure)
    }
  }
}
