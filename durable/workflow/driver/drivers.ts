// The drivers of one replica. Only a commit on this replica starts a driver, so no driver begins from an outdated row.
import { groupOfKind } from '../../../discovery/records/overflow.ts'
import { warnRarely } from '../../../node/actor/warn-rarely.ts'
import type { BackgroundTask } from '../../../node/async/background-task.ts'
import { evictOldest } from '../../../node/async/bounded.ts'
import { Condition } from '../../../node/async/condition.ts'
import { Semaphore } from '../../../node/async/semaphore.ts'
import { outsideScopes } from '../../../node/scopes/cancel-scope.ts'
import type { ActorRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import { isCrash } from '../../../nursery/runtime/crash.ts'
import { settingsOf } from '../../../nursery/runtime/feature.ts'
import { type Kind } from '../../kind/kind.ts'
import { hasEnded } from '../../kind/run-state.ts'
import type { Heartbeat } from '../../routing/heartbeat.ts'
import type { ReplicaId } from '../../routing/replica-id.ts'
import { entityStore } from '../../store/feature.ts'
import { RetryLog, storeTask } from '../../store/retry-log.ts'
import { Driver, type DriverContext } from './driver.ts'
import { Emissions } from '../replay/emissions.ts'
import type { LocalCalls, RunRef } from '../format/local-calls.ts'
import type { Finish } from '../format/operation-types.ts'
import { isDrivenBy, type Run } from '../format/run.ts'
import { Suspects } from '../format/suspects.ts'
import { testHooks } from './test-hooks.ts'

/** Waiting runs whose functions a replica keeps in memory, and for how long. @limit Internal, with IDLE_RUN_MS */
const MAX_IDLE_RUNS = 1_000
const IDLE_RUN_MS = 10_000
/** How often running steps are checked for a cancel of which no notice has come. */
const STEP_POLL_MS = 500
/** How many runs of this replica's own keys one poll checks. The rest can wait, because their cancels usually commit here. */
const POLLED_OWN_RUNS = 250
/** A run moves to its key's usual replica after this many polls. By then a probe has shown whether that replica answers. */
const MISPLACED_POLLS = 6
/** The pause of `delayCommits`. It is longer than a caller's first backoffs, so that a retry falls into it. */
const COMMIT_GAP_MS = 100

export interface DriversOptions {
  readonly runtime: ActorRuntime
  readonly calls: LocalCalls
  readonly replica: () => ReplicaId
  readonly now: () => number
  readonly heartbeat: Heartbeat
  readonly workerOf: DriverContext['workerOf']
  /** Whether this replica is the key's usual replica. If not, the call also probes the usual replica. */
  readonly isOwn: (ref: RunRef) => boolean
}

export class Drivers {
  /** By workflow, the runs that have ended here. */
  readonly ended = new Map<string, Record<Finish['status'], number>>()
  readonly #options: DriversOptions
  readonly #context: DriverContext
  readonly #log: RetryLog
  /** By path. The first has been polled longest ago. */
  readonly #drivers = new Map<string, Driver>()
  /** The drivers that wait for their run to be assigned here again, and since when by `performance.now()`. */
  readonly #idle = new Map<Driver, number>()
  readonly #misplacedPolls = new WeakMap<Driver, number>()
  /** By path. */
  readonly #emissions = new Map<string, Emissions>()
  readonly #permits = new WeakMap<Kind, Semaphore>()
  readonly #changed = new Condition()
  readonly #polls: BackgroundTask
  #isPolling = false
  #handovers = 0

  constructor(options: DriversOptions) {
    const { runtime, calls, replica, now, heartbeat, workerOf } = options
    const { scope, drain } = runtime
    this.#options = options
    this.#log = new RetryLog(scope)
    this.#polls = storeTask(scope, 'checking the running steps', STEP_POLL_MS, async () => await this.#poll())
    heartbeat.keepWhile(() => this.#drivers.size > this.#idle.size)
    this.#context = {
      scope,
      calls,
      replica,
      now,
      heartbeat,
      workerOf,
      suspects: new Suspects(),
      isDraining: () => drain.hasBegun,
      permitsOf: (kind) => this.#permitsOf(kind),
      onIdle: (driver, isIdle) => this.#setIdle(driver, isIdle),
      onEnd: (kind, status) => this.#countEnd(kind, status),
      checkServed: (workflow) => this.#checkServed(workflow),
      testHooks: testHooks.get(settingsOf(runtime, entityStore).memoryStore),
    }
  }

  /** Whether a run's function is at work here. */
  isActive(path: string): boolean {
    const driver = this.#drivers.get(path)
    return driver !== undefined && !this.#idle.has(driver)
  }

  /** Leaves a gap before a run's next commit, in which another replica can write its row. */
  delayCommits(path: string): void {
    const driver = this.#drivers.get(path)
    if (driver !== undefined) driver.nextCommitAt = performance.now() + COMMIT_GAP_MS
  }

  countActive(workflow: string): number {
    return this.#drivers
      .values()
      .filter(({ ref }) => ref.kind.name === workflow && this.isActive(ref.path))
      .toArray().length
  }

  /** Resolves when every run here waits, has ended, or has been given up. */
  async untilIdle(): Promise<void> {
    await this.#changed.until(() => this.#drivers.size === this.#idle.size && this.#handovers === 0)
  }

  /** Gives up the runs of a workflow that are in a step. Returns their number. */
  abortSteps(workflow: string): number {
    const inSteps = [...this.#drivers.values()].filter(({ ref, attempt }) => ref.kind.name === workflow && attempt)
    for (const driver of inSteps) driver.end()
    return inSteps.length
  }

  /** @param sentAt when the commit began, by `performance.now()` */
  onCommit(ref: RunRef, run: Run, sentAt: number): void {
    this.#context.testHooks?.onCommit(ref, run, this.#options.calls)
    const driver = this.#drivers.get(ref.path)
    if (driver === undefined) {
      if (this.#isAssigned(run) && !this.#options.runtime.scope.cancelled) this.#start(ref, run, sentAt)
      return
    }
    driver.onCommit(run, sentAt)
    // A new copy of the workflow's module replaces the old one's function.
    if (this.#idle.has(driver) && (driver.ref.kind !== ref.kind || run.id !== driver.fence.id || hasEnded(run)))
      driver.end()
  }

  /** Reads a row that was changed elsewhere. @throws StoreFailed */
  async refresh(ref: RunRef): Promise<void> {
    const { calls } = this.#options
    const driver = this.#drivers.get(ref.path)
    const attempt = driver?.attempt
    const run = await calls.load(ref.path)
    if (attempt !== undefined && driver!.attempt === attempt) driver!.interrupt(run)
    // The row may be outdated already. A commit gives a driver the newest.
    else if (this.#isAssigned(run)) await calls.callOnce(ref, '$check')
  }

  /** Lends the emitted values of a run until the returned function is called. */
  useEmissions(path: string): readonly [Emissions, () => void] {
    const emissions = this.#emissions.getOrInsertComputed(path, () => new Emissions())
    emissions.references += 1
    const release = (): void => {
      emissions.references -= 1
      if (emissions.references === 0) this.#emissions.delete(path)
    }
    return [emissions, release]
  }

  #start(ref: RunRef, run: Run, sentAt: number): void {
    const [emissions, release] = this.useEmissions(ref.path)
    const driver = new Driver(this.#context, ref, run, emissions)
    driver.onCommit(run, sentAt)
    this.#drivers.set(ref.path, driver)
    if (!this.#isPolling) this.#polls.runAfter(STEP_POLL_MS)
    this.#isPolling = true
    // The driver must run neither inside the commit, nor in the scope and trace of the call that has committed.
    void outsideScopes(async () => await this.#context.scope.run(async () => await this.#drive(driver))).finally(
      release,
    )
  }

  async #drive(driver: Driver): Promise<void> {
    await Promise.resolve()
    await driver.drive()
    this.#drivers.delete(driver.ref.path)
    this.#idle.delete(driver)
    this.#handovers += 1
    try {
      if (driver.isAssigned) await this.#handOver(driver)
    } catch (error) {
      // The run's timer checks it later.
      this.#log.report(`passing on the run ${JSON.stringify(driver.ref.path)}`, error)
    }
    this.#handovers -= 1
    this.#changed.notify()
  }

  /**
   * Finds another driver for a run whose driver has ended here. A crashing actor skips this, so that the takeover counts the
   * crash against the run, which may have caused it.
   */
  async #handOver({ ref, fence, hasFailed }: Driver): Promise<void> {
    const { calls, runtime } = this.#options
    const { reason } = runtime.scope
    if (reason === undefined && !hasFailed) await calls.call(ref, '$check')
    else if (reason !== undefined && !isCrash(reason)) await calls.callOnce(ref, '$leave', fence)
  }

  async #poll(): Promise<number | undefined> {
    for (const [driver, since] of this.#idle) if (performance.now() - since > IDLE_RUN_MS) driver.end()
    const active = this.#drivers.values().filter((driver) => !this.#idle.has(driver))
    const { own = [], misplaced = [] } = Object.groupBy(active, (driver) => this.#checkPlacement(driver))
    const polled = [...misplaced, ...own.slice(0, POLLED_OWN_RUNS)]
    for (const driver of polled) {
      this.#drivers.delete(driver.ref.path)
      this.#drivers.set(driver.ref.path, driver)
    }
    await Promise.all(polled.map(async (driver) => await this.#checkStep(driver)))
    this.#isPolling = this.#drivers.size > 0
    return this.#isPolling ? STEP_POLL_MS : undefined
  }

  async #checkStep(driver: Driver): Promise<void> {
    const { attempt, ref } = driver
    const { calls } = this.#options
    if (attempt === undefined) return driver.warnIfStalled()
    const run = await calls.load(ref.path)
    if (driver.attempt !== attempt) return
    driver.interrupt(run)
    attempt.polls += 1
    if (attempt.polls > 1 && run.status === 'running') await driver.showLongStep(attempt, run)
  }

  /**
   * Finds out whether a driver is at its key's usual replica, and asks it to move there after some polls. Otherwise the
   * usual replica's writes to the run would keep conflicting with the driver's commits.
   */
  #checkPlacement(driver: Driver): 'own' | 'misplaced' {
    const isOwn = this.#options.isOwn(driver.ref)
    const polls = isOwn ? 0 : (this.#misplacedPolls.get(driver) ?? 0) + 1
    this.#misplacedPolls.set(driver, polls)
    driver.isMisplaced = polls >= MISPLACED_POLLS && !driver.hasSlot
    return isOwn ? 'own' : 'misplaced'
  }

  #setIdle(driver: Driver, isIdle: boolean): void {
    if (isIdle) this.#idle.set(driver, performance.now())
    else this.#idle.delete(driver)
    evictOldest(this.#idle, MAX_IDLE_RUNS)?.end()
    this.#changed.notify()
  }

  #isAssigned(run: Run): boolean {
    return isDrivenBy(run, this.#options.replica())
  }

  #permitsOf(kind: Kind): Semaphore {
    return this.#permits.getOrInsertComputed(kind, () => new Semaphore(kind.workflow!.perReplica, Infinity, Error))
  }

  #countEnd({ name }: Kind, status: Finish['status']): void {
    const counts = this.ended.getOrInsert(name, { done: 0, failed: 0, cancelled: 0 })
    counts[status] += 1
  }

  #checkServed(workflow: string): void {
    const { discovery, drain } = this.#options.runtime
    if (drain.hasBegun || discovery.directory.members(groupOfKind(workflow)).length > 0) return
    warnRarely(
      this,
      'store',
      `children wait, because no actor serves the workflow '${workflow}': add it to the modules of one`,
    )
  }
}
