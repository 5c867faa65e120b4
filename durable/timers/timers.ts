// Brings timers and sends to the replica that runs them. docs/internals/timers.md describes the whole way.
import { Condition } from '../../node/async/condition.ts'
import { Semaphore } from '../../node/async/semaphore.ts'
import { outsideScopes } from '../../node/scopes/cancel-scope.ts'
import { wallTime } from '../../node/scopes/clock.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import type { EntityStats } from '../../telemetry/entity-stats.ts'
import { ENTITY_TIMERS, type TimerNews } from '../kind/builtins.ts'
import { ENTITY_POLL_MS } from '../kind/protocol.ts'
import type { Liveness } from '../routing/liveness.ts'
import { receiveLocally } from '../routing/outbox.ts'
import type { ReplicaDirectory } from '../routing/replica-directory.ts'
import { toBytes } from '../store/format.ts'
import { RetryLog, storeTask } from '../store/retry-log.ts'
import type { StoreClock } from '../store/store-clock.ts'
import type { Store, StoredTimer, StoreWrite } from '../store/store.ts'
import { willFire } from '../store/timer-status.ts'
import { Loads } from '../transaction/batches.ts'
import type { Calls } from '../transaction/calls.ts'
import type { KindCounts } from '../transaction/kind-counts.ts'
import { AttemptRecorder } from './attempt-recorder.ts'
import { DueQueues } from './due-queues.ts'
import { KeyRunner, type RunnerContext } from './key-runner.ts'
import type { Limits } from './limits.ts'
import { Owners } from './owners.ts'
import { horizon, Scanner } from './scanner.ts'
import { Swaps } from './swaps.ts'
import { TimerTurns } from './timer-turns.ts'
import { Upcoming } from './upcoming.ts'
import { type FoundTimer, limitOf, type Work, workOf } from './work.ts'

/**
 * Keys for which one replica runs timers and sends of one function at a time. Others of that function wait.
 * @limit Internal
 */
const MAX_FIRING_KEYS = 1_024

export interface TimersOptions extends Pick<RunnerContext, 'catchUp'> {
  readonly runtime: ActorRuntime
  readonly directory: ReplicaDirectory
  readonly liveness: Liveness
  readonly store: Store
  readonly calls: Calls
  readonly clock: StoreClock
  /** The kinds that this replica serves now. */
  readonly kinds: () => string[]
  readonly countsOf: (kind: string) => KindCounts
  /** The time from which new receipts count. */
  readonly receiptTime: () => number
}

/** Fires the timers and sends of this replica's keys. */
export class Timers {
  readonly owners: Owners
  readonly #liveness: Liveness
  readonly #runtime: ActorRuntime
  /** Separate from the loads of calls, which must not wait for a burst of timers. */
  readonly #loads: Loads
  readonly #scanner: Scanner
  readonly #upcoming: Upcoming
  readonly #queues = new DueQueues(() => this.#scanner.refills.wake())
  readonly #context: RunnerContext
  /** By function id. */
  readonly #permits = new Map<string, Semaphore>()
  readonly #idle = new Condition()
  /** Loaded only if a kind has the option `limits`. */
  #limits: Limits | undefined

  constructor(options: TimersOptions) {
    const { runtime, directory, liveness, store, calls, clock, kinds, countsOf, receiptTime, catchUp } = options
    const { scope } = runtime
    const owners = new Owners(runtime, directory, () => (clock.isRight ? kinds() : []))
    const swaps = new Swaps(store)
    const loads = new Loads(store)
    const retryLog = new RetryLog(scope)
    const queues = this.#queues
    const offer = (timer: FoundTimer): void => this.offer(timer)
    this.owners = owners
    this.#liveness = liveness
    this.#runtime = runtime
    this.#loads = loads
    this.#upcoming = new Upcoming(scope, (work) => this.#enqueue(work))
    this.#scanner = new Scanner({ scope, store, owners, queues, found: async (timers) => await this.#routeAll(timers) })
    this.#context = {
      runtime,
      queues,
      owners,
      liveness,
      loads,
      retryLog,
      catchUp,
      turns: new TimerTurns({ runtime, calls, swaps, retryLog, clock, receiptTime, heartbeat: liveness.heartbeat }),
      recorder: new AttemptRecorder({ runtime, queues, owners, swaps, loads, retryLog, clock, countsOf, offer }),
      permitsOf: (work) => this.#permitsOf(work),
      loadLimits: async () => await this.loadLimits(),
    }
  }

  /** Runs until the actor is cancelled. */
  start(): void {
    receiveLocally(this.#runtime, ENTITY_TIMERS, (peer, news) => this.receive(peer, news))
    this.#liveness.heartbeat.keepWhile(() => this.#context.turns.hasAttempts)
    this.#scanner.start()
    this.#watchAttempts()
  }

  /** Takes the timers of a commit, so that they need not wait for a poll. */
  onCommit({ path, deleteTimers, setTimers }: StoreWrite): void {
    for (const name of deleteTimers) this.#upcoming.delete(path, name)
    for (const timer of setTimers) {
      this.#upcoming.delete(timer.path, timer.name)
      this.offer(timer)
    }
  }

  /** Takes a timer that was just stored. */
  offer(timer: FoundTimer): void {
    // After a failure, a later poll finds the timer again.
    this.#route(timer)?.catch((error: unknown) => this.#context.retryLog.report('reading a timer', error))
  }

  /** Serves `entityTimers`. The timers are checked against the store, so a peer cannot make one up. @throws StoreFailed */
  async receive(peer: string, { kind, timers, hasPolled, hasMissed }: TimerNews): Promise<void> {
    if (!this.owners.isActive(kind)) return
    if (hasPolled) this.owners.recordPoll(kind, peer)
    if (hasMissed) this.#scanner.findMissed()
    await this.#routeAll(timers.filter(({ path }) => path.startsWith(`${kind}/`)))
  }

  async loadLimits(): Promise<Limits> {
    if (this.#limits !== undefined) return this.#limits
    const { Limits } = await import('./limits.ts')
    this.#limits ??= new Limits(this.#runtime, this.#liveness)
    return this.#limits
  }

  /** Polls at once. */
  wake(): void {
    this.#scanner.polls.wake()
  }

  async idle(): Promise<void> {
    await this.#idle.until(() => this.#queues.isEmpty)
  }

  /** Waits for the running attempts. Work that waits for a limit is left to other replicas. */
  async drain(): Promise<void> {
    this.#limits?.interrupt()
    await this.idle()
  }

  stats(kind: string): Pick<EntityStats, 'runningTimers' | 'waitingTimers' | 'timerDelayMs'> {
    const { turns } = this.#context
    const now = Math.floor(wallTime())
    const stats = { runningTimers: 0, waitingTimers: 0, timerDelayMs: 0 }
    for (const { works } of this.#queues.all()) {
      if (works[0]?.kind !== kind) continue
      const begun = turns.isRunning(works[0]) ? 1 : 0
      stats.runningTimers += begun
      stats.waitingTimers += works.length - begun
      stats.timerDelayMs = Math.max(stats.timerDelayMs, now - (works[begun]?.timer.due ?? now))
    }
    return stats
  }

  /** Polls for running attempts that can no longer commit. An operator drops work in the store, and tells no replica. */
  #watchAttempts(): void {
    const task = storeTask(this.#runtime.scope, 'checking the running timers', ENTITY_POLL_MS, async () => {
      await this.#context.turns.cancelLost(this.#loads)
      return ENTITY_POLL_MS
    })
    task.runAfter(ENTITY_POLL_MS)
  }

  async #routeAll(timers: readonly FoundTimer[]): Promise<void> {
    await Promise.all(timers.flatMap((timer) => this.#route(timer) ?? []))
  }

  /** Passes a timer to its owner, or schedules it here. Returns a promise if it must be read first. */
  #route(timer: FoundTimer): Promise<void> | undefined {
    if (!isNear(timer) || this.#queues.has(timer) || this.#upcoming.has(timer)) return undefined
    const route = this.owners.routeAndNotify(timer, timer.passed ?? [])
    if (route.type !== 'here' || this.#leaveInStore(timer)) return undefined
    const { passed } = route
    const work = timer.body === undefined ? this.#fromNotice(timer, passed) : workOf(timer as StoredTimer, passed)
    if (work === undefined) return this.#read(timer, passed)
    this.#schedule(work)
    return undefined
  }

  /**
   * Trusts a peer's notice of a due send to a synchronous function, which saves a read. The claim then compares the
   * whole send with the store.
   */
  #fromNotice({ path, name, id, due, call }: FoundTimer, passed: readonly string[]): Work | undefined {
    if (call === undefined || due > wallTime() || passed.length > 0) return undefined
    const work = workOf({ path, name, id, due, attempts: 0, error: '', body: toBytes(call) }, passed)
    return work.body !== undefined && this.#context.turns.isSynchronous(work)
      ? { ...work, isUnverified: true }
      : undefined
  }

  /** Returns true if there is no room for a timer. It is then read again later. */
  #leaveInStore({ path, due }: FoundTimer): boolean {
    if (due <= wallTime()) return this.#queues.joinBacklog(path, due)
    if (this.#upcoming.isFull) this.#scanner.findMissed()
    return this.#upcoming.isFull
  }

  async #read(timer: FoundTimer, passed: readonly string[]): Promise<void> {
    const stored = await this.#loads.loadTimer(timer)
    if (stored?.id === timer.id && isNear(stored)) this.#schedule(workOf(stored, passed))
  }

  #schedule(work: Work): void {
    if (work.timer.due > wallTime()) this.#upcoming.add(work)
    else this.#enqueue(work)
  }

  #enqueue(work: Work): void {
    const queue = this.#queues.add(work)
    // Work without a limit need not wait behind limited work of the same key.
    if (queue === undefined && limitOf(work) === undefined) this.#limits?.interrupt(work.timer.path)
    if (queue === undefined) return
    const runner = new KeyRunner(this.#context, queue)
    void outsideScopes(() => this.#runtime.scope.run(async () => await runner.run()))
      .catch((error: unknown) =>
        this.#context.retryLog.report(`running the timers of ${JSON.stringify(queue.path)}`, error),
      )
      .finally(() => this.#idle.notify())
  }

  #permitsOf({ kind, functionName }: Work): Semaphore {
    const id = `${kind}#${functionName}`
    // The queues bound the keys that wait.
    return this.#permits.getOrInsertComputed(id, () => new Semaphore(MAX_FIRING_KEYS, Infinity, Error))
  }
}

/** Whether a poll may already have read past the timer's due time. The poller's clock may be a little ahead. */
function isNear(timer: FoundTimer): boolean {
  return timer.due <= horizon() + ENTITY_POLL_MS && willFire(timer)
}
