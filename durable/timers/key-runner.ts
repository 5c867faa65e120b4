import type { Semaphore } from '../../node/async/semaphore.ts'
import { pause } from '../../node/async/wait-at-most.ts'
import { startRealTimer } from '../../node/scopes/clock.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { ENTITY_POLL_MS } from '../entity/protocol.ts'
import { actorPauseMs } from '../entity/retry-policy.ts'
import type { Loads } from '../replica/batches.ts'
import type { RetryLog } from '../replica/retry-log.ts'
import { SEND_PREFIX, STORE_PAGE_BYTES } from '../store/format.ts'
import { claimOf, isUnchanged, type TimerClaim } from '../store/timer-status.ts'
import type { AttemptRecorder } from './attempt-recorder.ts'
import type { Attempt, Ending } from './attempt.ts'
import type { DueQueues, KeyQueue } from './due-queues.ts'
import type { Owners } from './owners.ts'
import { failuresOf, lackedFunction } from './retries.ts'
import type { TimerTurns } from './timer-turns.ts'
import { kindOf, retryOf, type Work } from './work.ts'

/** Sends to one key that share a commit. @limit Internal */
const MAX_SEND_BATCH = 256
/** A batch has at most this many times the sends that the last one had time for. */
const BATCH_GROWTH = 4
/** How often a replica looks whether another's attempt has ended. */
const CLAIM_CHECK_MS = 250

/** What the runners of one replica share. */
export interface RunnerContext {
  readonly runtime: ActorRuntime
  readonly queues: DueQueues
  readonly owners: Owners
  readonly turns: TimerTurns
  readonly recorder: AttemptRecorder
  readonly loads: Loads
  readonly retryLog: RetryLog
  /** Limits the keys that run a function at a time. */
  readonly permitsOf: (work: Work) => Semaphore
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
    // Not within the commit that has offered the timer.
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
      this.#context.retryLog.note(`running the timers of ${JSON.stringify(this.#queue.path)}`, error)
      await this.#pause(ENTITY_POLL_MS)
    }
  }

  async #advance(work: Work): Promise<void> {
    const { owners, queues, recorder } = this.#context
    const { timer, kind, functionName } = work
    const route = owners.routeAndNotify(timer, work.passed)
    if (route.type !== 'here' || !queues.admitFirst(this.#queue)) return queues.remove(work)

    const claim = claimOf(timer)
    if (claim !== undefined && owners.isRunningElsewhere(kind, claim)) return await this.#waitForClaimant(work, claim)
    if (!kindOf(work).functions.has(functionName)) return await recorder.handOver(work, lackedFunction(work))
    if (claim !== undefined) return await recorder.recordAbandonedClaim(work)
    if (failuresOf(timer) >= retryOf(work).attempts) return await this.#giveUp(work)
    await this.#conclude(await this.#runBatch(work))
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
    // Its last failure did not park it, because that was under code that allowed more attempts.
    if (otherwise === undefined) return await recorder.park(work)
    await this.#conclude(await turns.replaceFunction(work, otherwise))
  }

  async #runBatch(first: Work): Promise<Attempt[]> {
    const { runtime, turns, permitsOf } = this.#context
    const permits = permitsOf(first)
    await permits.acquire(runtime.scope)
    // A key that waits for a slow call must not keep a permit from idle keys.
    const isBusy = turns.isBusy(first)
    if (isBusy) permits.release()
    try {
      return await turns.run(this.#nextBatch(first))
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

  /** A timer could be cleared by the function before it. A crash counts for a whole batch, so none has a last attempt. */
  #mayShareCommit(work: Work): boolean {
    const { name, attempts, error } = work.timer
    const isNewSend = name.startsWith(SEND_PREFIX) && attempts === 0 && error === ''
    return isNewSend && this.#context.turns.isSynchronous(work) && retryOf(work).attempts > 1
  }

  async #conclude(attempts: readonly Attempt[]): Promise<void> {
    const endings = await Promise.all(attempts.map(async (attempt) => await attempt.finish()))
    await this.#recordAll(attempts, endings)
    this.#resizeBatch(endings)
    await this.#pauseIfRefused(attempts, endings)
  }

  async #recordAll(attempts: readonly Attempt[], endings: readonly Ending[]): Promise<void> {
    const { recorder } = this.#context
    // No other step may see the queue before all have settled.
    const records = await Promise.allSettled(
      attempts.map(async ({ work }, at) => await recorder.record(work, endings[at]!)),
    )
    for (const record of records) if (record.status === 'rejected') throw record.reason
  }

  #resizeBatch(endings: readonly Ending[]): void {
    const begun = Math.max(1, endings.filter(({ type }) => type !== 'skipped').length)
    this.#batchSize = begun < endings.length ? begun : Math.min(MAX_SEND_BATCH, BATCH_GROWTH * begun)
  }

  /** A stale row is loaded again almost at once, unless that would repeat an async function in quick succession. */
  async #pauseIfRefused(attempts: readonly Attempt[], endings: readonly Ending[]): Promise<void> {
    const refused = endings.find((ending) => ending.type === 'refused')
    if (refused === undefined) {
      this.#refusals = 0
      return
    }
    const mayHaveActed =
      refused.claim !== undefined && attempts.some(({ work }) => !this.#context.turns.isSynchronous(work))
    const ms = refused.refusal.code === 'STALE' && !mayHaveActed ? actorPauseMs(this.#refusals) : ENTITY_POLL_MS
    this.#refusals += 1
    if (ms > 0) await this.#pause(ms)
  }

  async #pause(ms: number): Promise<void> {
    await pause(ms, { timer: startRealTimer, scopes: [this.#context.runtime.scope] })
  }
}
