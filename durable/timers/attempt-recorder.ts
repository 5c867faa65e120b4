import { pause } from '../../node/async/wait-at-most.ts'
import { startRealTimer } from '../../node/scopes/clock.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { ENTITY_POLL_MS, type Refusal } from '../kind/protocol.ts'
import { actorPauseMs } from '../routing/retry-policy.ts'
import type { RetryLog } from '../store/retry-log.ts'
import type { StoreClock } from '../store/store-clock.ts'
import type { TimerEntry } from '../store/store.ts'
import { readTimer, withStatus } from '../store/timer-status.ts'
import { isUnchanged } from '../store/timer-swap.ts'
import type { Loads } from '../transaction/batches.ts'
import type { KindCounts } from '../transaction/kind-counts.ts'
import type { AttemptResult } from './attempt.ts'
import type { DueQueues } from './due-queues.ts'
import { FailureLog } from './failure-log.ts'
import type { Owners } from './owners.ts'
import { ABANDONED_CLAIM, afterFailure, type Failure, failuresOf } from './retries.ts'
import type { Swaps } from './swaps.ts'
import type { FoundTimer, Work } from './work.ts'

/** Due work keeps its used attempts for this long while no replica has its code. @limit Entities */
const MISSING_CODE_GRACE_MS = 60_000

export interface RecorderContext {
  readonly runtime: ActorRuntime
  readonly queues: DueQueues
  readonly owners: Owners
  readonly swaps: Swaps
  readonly loads: Loads
  readonly retryLog: RetryLog
  readonly clock: StoreClock
  readonly countsOf: (kind: string) => KindCounts
  /** Takes a timer that has left its queue, and is still in the store. */
  readonly offer: (timer: FoundTimer) => void
}

/** Records what has become of a due timer: in the store, its key's queue, the counts and the log. */
export class AttemptRecorder {
  readonly #context: RecorderContext
  readonly #log = new FailureLog()

  constructor(context: RecorderContext) {
    this.#context = context
  }

  async record(work: Work, result: AttemptResult): Promise<void> {
    switch (result.type) {
      case 'committed':
        return this.#recordSuccess(work)
      case 'gone':
        return this.#context.queues.remove(work)
      case 'replaced':
        return this.requeue(work, result.timer)
      case 'unable':
        return await this.handOver(work, result.failure)
      case 'failed':
        return await this.#recordFailure(work, result.claim ?? work.timer, result.failure, work.passed)
      case 'discarded':
        return await this.#recordDiscarded(work, result.claim, result.refusal)
      case 'stopped':
        this.#log.stopped(work, this.#context.runtime.scope.reason!)
        return await this.#releaseClaim(work, result.claim)
      case 'refused':
      case 'skipped':
        if (result.claim !== undefined) await this.#releaseClaim(work, result.claim)
    }
  }

  /** Counts an attempt whose claim nobody holds any more. */
  async recordAbandonedClaim(work: Work): Promise<void> {
    // `Owners.remindClaimant` has excluded all other replicas. The empty list gives the timer back to its owner.
    await this.#recordFailure(work, work.timer, ABANDONED_CLAIM, [])
  }

  /** Passes a timer that this replica's code cannot run to the next replica. The last replica records the failure. */
  async handOver(work: Work, failure: Failure): Promise<void> {
    const { owners, queues, runtime } = this.#context
    const route = owners.routeAndNotify(work.timer, [...work.passed, runtime.self.id])
    const isLacked = route.type === 'nowhere' && !this.#awaitsCode(work.timer)
    if (isLacked) await this.#recordFailure(work, work.timer, failure, work.passed)
    else queues.remove(work)
  }

  /**
   * Whether a timer stays in the store as it is, for the next sweep. A record of missing code forgets the used attempts,
   * and during a deploy the replica that has the code may be out of sight for a moment.
   */
  #awaitsCode(timer: TimerEntry): boolean {
    const hasUsedAttempt = failuresOf(timer) > 0 || readTimer(timer).type === 'running'
    return hasUsedAttempt && this.#context.clock.now() - timer.due < MISSING_CODE_GRACE_MS
  }

  async park(work: Work): Promise<void> {
    const parked = withStatus(work.timer, { type: 'parked', lastError: readTimer(work.timer).lastError })
    const isParked = await this.#swap(work.timer, parked)
    if (isParked) this.#log.failed(work, parked, Infinity)
    this.#context.queues.remove(work)
  }

  /** Replaces a queued timer with what the store has now, if anything. */
  requeue(work: Work, stored: FoundTimer | undefined, passed: readonly string[] = work.passed): void {
    this.#context.queues.remove(work)
    if (stored !== undefined) this.#context.offer({ ...stored, passed })
  }

  #recordSuccess(work: Work): void {
    const counts = this.#context.countsOf(work.kind)
    counts.called(work.key)
    counts.timersFired += 1
    this.#context.queues.remove(work)
  }

  async #recordFailure(work: Work, stored: TimerEntry, failure: Failure, passed: readonly string[]): Promise<void> {
    const { clock, queues, countsOf } = this.#context
    const now = clock.now()
    const failed = afterFailure(work, stored, failure, now)
    const isRecorded = await (failure.mayBeOutage ? this.#swapOnce(stored, failed) : this.#swap(stored, failed))
    if (isRecorded === undefined)
      return await this.#recordDiscarded(work, stored, { code: 'UNAVAILABLE', message: failure.text })
    const counts = countsOf(work.kind)
    if (failure.code === 'REFUSED') counts.timersRefused += 1
    if (!isRecorded) {
      if (failure.code === 'REFUSED') this.#log.dropped(work)
      return queues.remove(work)
    }
    counts.called(work.key)
    counts.timersFailed += 1
    this.#log.failed(work, failed, failed.due - now, failure.place)
    this.requeue(work, failed, passed)
  }

  async #recordDiscarded(work: Work, claim: TimerEntry, { code, message }: Refusal): Promise<void> {
    const isReleased = await this.#swap(claim, work.timer)
    // The store has made the commit, and only its answer was lost.
    if (!isReleased && code === 'UNAVAILABLE') return
    this.#context.countsOf(work.kind).timersRefused += 1
    if (isReleased) this.#log.discarded(work, message)
    else this.#log.dropped(work)
  }

  /** Removes the claim without counting an attempt, because the function is not at fault. The timer stays in the queue. */
  async #releaseClaim(work: Work, claim: TimerEntry): Promise<void> {
    await this.#swap(claim, work.timer)
  }

  /** Tries until the store answers, because a claim that stays would be mistaken for a crash. */
  async #swap(from: TimerEntry, to: TimerEntry): Promise<boolean> {
    for (;;) {
      const isSwapped = await this.#swapOnce(from, to)
      if (isSwapped !== undefined) return isSwapped
      await pause(ENTITY_POLL_MS, { timer: startRealTimer, scopes: [this.#context.runtime.scope] })
    }
  }

  /** Returns undefined if the store has failed. */
  async #swapOnce(from: TimerEntry, to: TimerEntry): Promise<boolean | undefined> {
    try {
      return await this.#swapUnlessChanged(from, to)
    } catch (error) {
      this.#context.retryLog.report(`recording an attempt of ${JSON.stringify(from.path)}`, error)
      return undefined
    }
  }

  /** PostgreSQL skips a locked timer, although the lock may be that of another replica's swap which changes nothing. */
  async #swapUnlessChanged(from: TimerEntry, to: TimerEntry): Promise<boolean> {
    const { swaps, loads, runtime } = this.#context
    for (let pauses = 0; ; pauses++) {
      if (await swaps.swap(from, to)) return true
      if (!isUnchanged(from, await loads.loadTimer(from))) return false
      const ms = actorPauseMs(pauses)
      if (ms > 0) await pause(ms, { timer: startRealTimer, scopes: [runtime.scope] })
    }
  }
}
