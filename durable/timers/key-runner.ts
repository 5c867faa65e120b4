import type { Semaphore } from '../../node/async/semaphore.ts'
import { pause } from '../../node/async/wait-at-most.ts'
import { startRealTimer } from '../../node/scopes/clock.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { ENTITY_POLL_MS } from '../kind/protocol.ts'
import type { Liveness } from '../routing/liveness.ts'
import { actorPauseMs } from '../routing/retry-policy.ts'
import { STORE_PAGE_BYTES } from '../store/format.ts'
import type { RetryLog } from '../store/retry-log.ts'
import { readTimer, type TimerClaim } from '../store/timer-status.ts'
import { isUnchanged } from '../store/timer-swap.ts'
import type { Loads } from '../transaction/batches.ts'
import { CLAIM_CHECK_MS } from '../transaction/calls.ts'
import type { AttemptRecorder } from './attempt-recorder.ts'
import type { Attempt, AttemptResult } from './attempt.ts'
import type { DueQueues, KeyQueue } from './due-queues.ts'
import type { Slot } from './limiter.ts'
import type { Limits } from './limits.ts'
import type { Owners } from './owners.ts'
import { findMissingCode, isOutOfAttempts } from './retries.ts'
import type { TimerTurns } from './timer-turns.ts'
import { isNewSend, limitOf, retryOf, type Work } from './work.ts'

/** Sends to one key that share a commit. @limit Internal */
const MAX_SEND_BATCH = 256
/** A batch has at most this many times as many sends as the previous batch has begun. */
const BATCH_GROWTH = 4

/** What the runners of one replica share. */
export interface RunnerContext {
  readonly runtime: ActorRuntime
  readonly queues: DueQueues
  readonly owners: Owners
  readonly liveness: Liveness
  readonly turns: TimerTurns
  readonly recorder: AttemptRecorder
  readonly loads: Loads
  readonly retryLog: RetryLog
  /** Limits the keys that run a function at a time. */
  readonly permitsOf: (work: Work) => Semaphore
  readonly loadLimits: () => Promise<Limits>
  /** Applies what must reach a key before this timer or send. @throws StoreFailed */
  readonly catchUp: (work: Work) => Promise<void> | undefined
}

/** Works through the due timers of one key. It decides which get an attempt, in which batches, and at what pace. */
export class KeyRunner {
  readonly #context: RunnerContext
  readonly #queue: KeyQueue
  #batchSize = BATCH_GROWTH
  /** Refusals of the store in a row. */
  #refusals = 0

  constructor(context: RunnerContext, queue: KeyQueue) {
    this.#context = context
    this.#queue = queue
  }

  /** Closes the queue when it is empty, or the replica begins no more timers. @throws Cancelled when the actor stops */
  async run(): Promise<void> {
    const { owners, queues } = this.#context
    const { works } = this.#queue
    // The commit that has offered the timer must first finish its callbacks.
    await Promise.resolve()
    try {
      while (works.length > 0 && owners.isActive(works[0]!.kind)) await this.#advanceOrPause(works[0]!)
    } finally {
      queues.close(this.#queue)
    }
  }

  async #advanceOrPause(work: Work): Promise<void> {
    try {
      await this.#advance(work)
    } catch (error) {
      this.#context.retryLog.report(`running the timers of ${JSON.stringify(this.#queue.path)}`, error)
      await this.#pause(ENTITY_POLL_MS)
    }
  }

  async #advance(work: Work): Promise<void> {
    const { owners, liveness, queues, recorder } = this.#context
    const route = owners.routeAndNotify(work.timer, work.passed)
    if (route.type !== 'here' || !queues.admitFirst(this.#queue)) return queues.remove(work)

    const status = readTimer(work.timer)
    if (status.type === 'running' && (await liveness.keepsAttempt(work.kind, status.claim)))
      return await this.#waitForClaimant(work, status.claim)
    const lack = findMissingCode(work)
    if (lack !== undefined) return await recorder.handOver(work, lack)
    if (status.type === 'running') return await recorder.recordAbandonedClaim(work)
    if (isOutOfAttempts(work, work.timer)) return await this.#giveUp(work)
    if (limitOf(work) !== undefined) return await this.#runWithinLimit(work)
    await this.#context.catchUp(work)
    await this.#finishAttempts(await this.#runBatch(work))
  }

  /** Runs a timer, or returns as soon as something else should happen first. */
  async #runWithinLimit(work: Work): Promise<void> {
    const { runtime, owners, queues, turns, loadLimits } = this.#context
    const limits = await loadLimits()
    const unlimited = this.#queue.works.find((other) => limitOf(other) === undefined)
    if (unlimited !== undefined) return queues.moveToFront(unlimited)
    const leftOut = limits.leftOut(work)
    if (leftOut.includes(runtime.self.id)) return this.#passOn(work, leftOut)
    // A key that waits for a slow call must not keep a slot from idle keys.
    if (turns.isBusy(work)) await turns.untilIdle(work)

    const slot = await limits.acquire(work)
    if (slot === undefined) return
    let attempts: Attempt[] = []
    try {
      // The replica may have begun to drain during the wait.
      if (owners.isActive(work.kind)) attempts = await this.#runBatch(work, slot)
    } finally {
      slot.release()
    }
    await this.#finishAttempts(attempts)
  }

  /** If no replica with a share of the limit can take the timer now, it stays in the store for the next sweep. */
  #passOn(work: Work, leftOut: readonly string[]): void {
    this.#context.owners.routeAndNotify(work.timer, [...new Set([...work.passed, ...leftOut])])
    this.#context.queues.remove(work)
  }

  async #waitForClaimant(work: Work, claim: TimerClaim): Promise<void> {
    const { loads, owners, recorder } = this.#context
    const stored = await loads.loadTimer(work.timer)
    if (!isUnchanged(work.timer, stored)) return recorder.requeue(work, stored)
    owners.remindClaimant(work.kind, work.timer, claim)
    await this.#pause(CLAIM_CHECK_MS)
  }

  async #giveUp(work: Work): Promise<void> {
    const { turns, recorder } = this.#context
    const { otherwise } = retryOf(work)
    // The timer's last failure did not park it, because the code at that time allowed more attempts.
    if (otherwise === undefined) return await recorder.park(work)
    await this.#finishAttempts(await turns.replaceFunction(work, otherwise))
  }

  async #runBatch(first: Work, slot?: Slot): Promise<Attempt[]> {
    const { runtime, turns, permitsOf } = this.#context
    const permits = permitsOf(first)
    await permits.acquire(runtime.scope)
    // A key that waits for a slow call must not keep a permit from idle keys.
    const isBusy = turns.isBusy(first)
    if (isBusy) permits.release()
    try {
      return await turns.run(this.#nextBatch(first), slot?.use)
    } finally {
      if (!isBusy) permits.release()
    }
  }

  #nextBatch(first: Work): Work[] {
    const batch: Work[] = []
    let bytes = 0
    for (const work of this.#queue.works) {
      if (batch.length === this.#batchSize || bytes > STORE_PAGE_BYTES || !this.#mayShareCommit(work)) break
      batch.push(work)
      bytes += work.bodyBytes
    }
    return batch.length > 0 ? batch : [first]
  }

  /**
   * Only new sends share a commit, because an earlier function in the batch could clear a timer. A crash uses an
   * attempt of each send in the batch, so each must have another attempt left.
   */
  #mayShareCommit(work: Work): boolean {
    if (!isNewSend(work) || !this.#context.turns.isSynchronous(work) || findMissingCode(work) !== undefined)
      return false
    const { attempts, delayMs } = retryOf(work)
    return attempts > 1 && typeof delayMs !== 'function' && limitOf(work) === undefined
  }

  async #finishAttempts(attempts: readonly Attempt[]): Promise<void> {
    const results = await Promise.all(attempts.map(async (attempt) => await attempt.finish()))
    await this.#recordAll(attempts, results)
    this.#resizeBatch(results)
    await this.#pauseIfRefused(results)
  }

  async #recordAll(attempts: readonly Attempt[], results: readonly AttemptResult[]): Promise<void> {
    const { recorder } = this.#context
    // Even after a failure, the runner must not read its queue until all records have settled.
    const records = await Promise.allSettled(
      attempts.map(async ({ work }, at) => await recorder.record(work, results[at]!)),
    )
    for (const record of records) if (record.status === 'rejected') throw record.reason
  }

  #resizeBatch(results: readonly AttemptResult[]): void {
    const begun = Math.max(1, results.filter(({ type }) => type !== 'skipped').length)
    this.#batchSize = begun < results.length ? begun : Math.min(MAX_SEND_BATCH, BATCH_GROWTH * begun)
  }

  /** Backs off after the store's refusal: briefly for a stale row, and otherwise for the interval of a poll. */
  async #pauseIfRefused(results: readonly AttemptResult[]): Promise<void> {
    const refused = results.find((result) => 'refusal' in result)
    if (refused === undefined) {
      this.#refusals = 0
      return
    }
    const ms = refused.refusal.code === 'STALE' ? actorPauseMs(this.#refusals) : ENTITY_POLL_MS
    this.#refusals += 1
    if (ms > 0) await this.#pause(ms)
  }

  async #pause(ms: number): Promise<void> {
    await pause(ms, { timer: startRealTimer, scopes: [this.#context.runtime.scope] })
  }
}
