import { pause } from '../../node/async/wait-at-most.ts'
import { startRealTimer, wallTime } from '../../node/scopes/clock.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { ENTITY_POLL_MS } from '../entity/protocol.ts'
import type { Loads } from '../replica/batches.ts'
import type { KindCounts } from '../replica/kind-counts.ts'
import type { RetryLog } from '../replica/retry-log.ts'
import { lackedCode } from '../store/lacked-code.ts'
import type { TimerEntry } from '../store/store.ts'
import { PARKED_DUE } from '../store/timer-status.ts'
import type { Ending } from './attempt.ts'
import type { DueQueues } from './due-queues.ts'
import { logFailure } from './failure-log.ts'
import type { Owners } from './owners.ts'
import { afterFailure, type Failure, failuresOf } from './retries.ts'
import type { Swaps } from './swaps.ts'
import { type FoundTimer, retryOf, type Work } from './work.ts'

const ABANDONED_CLAIM: Failure = {
  code: 'INTERRUPTED',
  text: 'its replica ended or fell silent during the attempt, which this function may have caused',
}

export interface RecorderContext {
  readonly runtime: ActorRuntime
  readonly queues: DueQueues
  readonly owners: Owners
  readonly swaps: Swaps
  readonly loads: Loads
  readonly retryLog: RetryLog
  readonly countsOf: (kind: string) => KindCounts
  /** Takes a timer that has left its queue, and is still in the store. */
  readonly offer: (timer: FoundTimer) => void
}

/** Records what has become of a due timer: in the store, its key's queue, the counts and the log. */
export class AttemptRecorder {
  readonly #context: RecorderContext

  constructor(context: RecorderContext) {
    this.#context = context
  }

  async record(work: Work, ending: Ending): Promise<void> {
    switch (ending.type) {
      case 'committed':
        return this.#recordSuccess(work)
      case 'gone':
        return await this.#forgetUnlessOverwritten(work)
      case 'replaced':
        return this.requeue(work, ending.timer)
      case 'unable':
        return await this.handOver(work, ending.failure)
      case 'failed':
        return await this.#recordFailure(work, ending.claim ?? work.timer, ending.failure, work.passed)
      case 'refused':
      case 'skipped':
        // The function is not at fault, so the attempt is taken back. The timer stays in the queue.
        if (ending.claim !== undefined) await this.#swap(work, ending.claim, work.timer)
    }
  }

  /** Counts an attempt whose claim nobody holds any more. */
  async recordAbandonedClaim(work: Work): Promise<void> {
    // A reminded claimant gives the timer back to its owner, so none stays passed over.
    await this.#recordFailure(work, work.timer, ABANDONED_CLAIM, [])
  }

  /** Passes a timer that this replica's code cannot run to the next. The last one records the failure. */
  async handOver(work: Work, failure: Failure): Promise<void> {
    const { owners, queues, runtime } = this.#context
    const route = owners.routeAndNotify(work.timer, [...work.passed, runtime.self.id])
    if (route.type === 'nowhere') await this.#recordFailure(work, work.timer, failure, work.passed)
    else queues.remove(work)
  }

  async park(work: Work): Promise<void> {
    const parked = { ...work.timer, due: PARKED_DUE }
    const isParked = await this.#swap(work, work.timer, parked)
    if (isParked) logFailure(work, parked, Infinity)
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
    const now = Math.floor(wallTime())
    const failed = afterFailure(stored, retryOf(work), failure, now)
    const isRecorded = await this.#swap(work, stored, failed)
    if (!isRecorded) return this.#context.queues.remove(work)
    const counts = this.#context.countsOf(work.kind)
    counts.called(work.key)
    counts.timersFailed += 1
    logFailure(work, failed, failed.due - now, failure.place)
    this.requeue(work, failed, passed)
  }

  async #forgetUnlessOverwritten(work: Work): Promise<void> {
    const isRestored = failuresOf(work.timer) > 0 && (await this.#swapOverwritten(work, work.timer))
    if (!isRestored) this.#context.queues.remove(work)
  }

  /** Tries until the store answers, because a claim that stays would pass for a crash. */
  async #swap(work: Work, from: TimerEntry, to: TimerEntry): Promise<boolean> {
    const { swaps, owners, retryLog, runtime } = this.#context
    for (;;) {
      try {
        return (await swaps.swap(from, to)) || (await this.#swapOverwritten(work, to))
      } catch (error) {
        if (!owners.isActive(work.kind)) throw error
        retryLog.note(`recording an attempt of ${JSON.stringify(from.path)}`, error)
        await pause(ENTITY_POLL_MS, { timer: startRealTimer, scopes: [runtime.scope] })
      }
    }
  }

  /** An owner of release 0.3.0 that lacks a timer's code writes that over its claim and its count of attempts. */
  async #swapOverwritten({ timer, passed }: Work, to: TimerEntry): Promise<boolean> {
    if (passed.length === 0) return false
    const stored = await this.#context.loads.loadTimer(timer)
    return stored?.id === timer.id && lackedCode(stored) && (await this.#context.swaps.swap(stored, to))
  }
}
