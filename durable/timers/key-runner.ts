import { areaLog } from '../../node/actor/log.ts'
import type { Semaphore } from '../../node/async/semaphore.ts'
import { pause } from '../../node/async/wait-at-most.ts'
import { describeError } from '../../node/errors/errors.ts'
import { startRealTimer, wallTime } from '../../node/scopes/clock.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { kinds, type Retry } from '../entity/kind.ts'
import { ENTITY_POLL_MS, type Refusal } from '../entity/protocol.ts'
import { actorPauseMs } from '../entity/retry-policy.ts'
import { SEND_PREFIX, STORE_PAGE_BYTES } from '../store/format.ts'
import type { TimerEntry } from '../store/store.ts'
import { claimOf, isUnchanged, PARKED_DUE } from '../store/timer-status.ts'
import type { Loads } from '../replica/batches.ts'
import type { KindCounts } from '../replica/kind-counts.ts'
import type { DueQueues, KeyQueue } from './due-queues.ts'
import { logFailure } from './failure-log.ts'
import type { Owners } from './owners.ts'
import { afterFailure, describeMissingFunction, type Failure, failuresOf, lackedCode } from './retries.ts'
import type { Swaps } from './swaps.ts'
import type { Attempt, TimerTurns } from './timer-turns.ts'
import type { FoundTimer, Work } from './work.ts'

/** Sends to one key that share a commit. @limit Internal */
const MAX_SEND_BATCH = 256
/** A batch has at most this many times the sends that the last one had time for. */
const BATCH_GROWTH = 4
/** How often a replica looks whether another's attempt has ended. */
const CLAIM_CHECK_MS = 250

const INTERRUPTED: Failure = {
  text: 'its replica ended or fell silent during the attempt, which this function may have caused',
  wasInterrupted: true,
}

/** What the runners of one replica share. */
export interface RunnerContext {
  readonly runtime: ActorRuntime
  readonly queues: DueQueues
  readonly owners: Owners
  readonly turns: TimerTurns
  readonly swaps: Swaps
  readonly loads: Loads
  readonly countsOf: (kind: string) => KindCounts
  /** Limits the keys that run a function at a time. */
  readonly permitsOf: (work: Work) => Semaphore
  /** Takes a timer that has left its queue, and is still in the store. */
  readonly offer: (timer: FoundTimer) => void
}

/** Works through the due timers of one key, and records how each attempt has ended. */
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
      while (works.length > 0 && owners.isActive(works[0]!.kind))
        await this.#advance(works[0]!).catch(async (error: unknown) => await this.#pauseAfter(error))
    } finally {
      queues.close(this.#queue)
    }
  }

  async #advance(work: Work): Promise<void> {
    const { owners, queues } = this.#context
    const { timer, kind, functionName } = work
    const hasMoved = typeof owners.route(timer, work.passed) === 'string'
    if (hasMoved || !queues.admitFirst(this.#queue)) return queues.remove(work)

    const claim = claimOf(timer)
    if (claim !== undefined && owners.isRunningElsewhere(kind, claim)) return await this.#waitForAttempt(work)
    if (!kinds.get(kind)!.functions.has(functionName))
      return await this.#handOver(work, describeMissingFunction(kind, functionName))
    if (claim !== undefined) return await this.#recordFailure(work, timer, INTERRUPTED)
    if (failuresOf(timer) >= retryOf(work).attempts) return await this.#giveUp(work)
    await this.#runBatch(work)
  }

  async #waitForAttempt(work: Work): Promise<void> {
    const stored = await this.#context.loads.loadTimer(work.timer)
    if (!isUnchanged(work.timer, stored)) return this.#requeue(work, stored)
    this.#context.owners.remindClaimant(work.kind, work.timer, claimOf(work.timer)!)
    await this.#pause(CLAIM_CHECK_MS)
  }

  /** Passes a timer that this replica's code cannot run to the next. The last one records that. */
  async #handOver(work: Work, why: string): Promise<void> {
    const { owners, queues, runtime } = this.#context
    const destination = owners.route(work.timer, [...work.passed, runtime.self.id])
    if (destination === 'nowhere') await this.#recordFailure(work, work.timer, { text: why })
    else queues.remove(work)
  }

  async #giveUp(work: Work): Promise<void> {
    const { otherwise } = retryOf(work)
    if (otherwise !== undefined)
      return await this.#settleAll(await this.#context.turns.replaceFunction(work, otherwise))
    // Its attempts were made under code that allowed more.
    const parked = { ...work.timer, due: PARKED_DUE }
    if (await this.#swap(work, work.timer, parked)) logFailure(work, parked, Infinity)
    this.#context.queues.remove(work)
  }

  async #runBatch(first: Work): Promise<void> {
    const { runtime, turns, permitsOf } = this.#context
    const permits = permitsOf(first)
    await permits.acquire(runtime.scope)
    // A key that waits for a slow call must not keep a permit from idle keys.
    const isBusy = turns.isBusy(first)
    if (isBusy) permits.release()
    const attempts = await turns.run(this.#nextBatch(first)).finally(() => {
      if (!isBusy) permits.release()
    })
    await this.#settleAll(attempts)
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
    return isNewSend && this.#context.turns.isPlain(work) && retryOf(work).attempts > 1
  }

  async #settleAll(attempts: readonly Attempt[]): Promise<void> {
    const endings = await Promise.all(attempts.map(async ({ ending }) => await ending))
    // No other step may see the queue before all have settled.
    const settled = await Promise.allSettled(attempts.map(async (attempt) => await this.#settle(attempt)))
    for (const one of settled) if (one.status === 'rejected') throw one.reason

    const begun = Math.max(1, endings.filter(({ type }) => type !== 'skipped').length)
    this.#batchSize = begun < attempts.length ? begun : Math.min(MAX_SEND_BATCH, BATCH_GROWTH * begun)
    const mayHaveActed = attempts.some(({ work, claimed }) => claimed && !this.#context.turns.isPlain(work))
    await this.#pace(endings.find((ending) => ending.type === 'refused')?.refusal, mayHaveActed)
  }

  async #settle({ work, claimed, ending: pending }: Attempt): Promise<void> {
    const ending = await pending
    if (ending.type === 'committed') return this.#recordSuccess(work)
    if (ending.type === 'gone') return await this.#forgetUnlessOverwritten(work)
    if (ending.type === 'replaced') return this.#requeue(work, ending.timer)
    if (ending.type === 'failed') return await this.#recordFailure(work, claimed ?? work.timer, ending.failure)
    if (ending.type === 'refused' && ending.refusal.code === 'STATE_TOO_NEW')
      return await this.#handOver(work, ending.refusal.message)
    // The function is not at fault, so the attempt is taken back. The timer stays in the queue.
    if (claimed !== undefined) await this.#swap(work, claimed, work.timer)
  }

  async #forgetUnlessOverwritten(work: Work): Promise<void> {
    const isRestored = failuresOf(work.timer) > 0 && (await this.#swapOverwritten(work, work.timer))
    if (!isRestored) this.#context.queues.remove(work)
  }

  /** An owner of release 0.3.0 that lacks a timer's code writes that over its claim and its count of attempts. */
  async #swapOverwritten({ timer, passed }: Work, to: TimerEntry): Promise<boolean> {
    if (passed.length === 0) return false
    const stored = await this.#context.loads.loadTimer(timer)
    return stored?.id === timer.id && lackedCode(stored) && (await this.#context.swaps.swap(stored, to))
  }

  #recordSuccess(work: Work): void {
    const counts = this.#context.countsOf(work.kind)
    counts.called(work.key)
    counts.timersFired += 1
    this.#context.queues.remove(work)
  }

  async #recordFailure(work: Work, stored: TimerEntry, failure: Failure): Promise<void> {
    const now = Math.floor(wallTime())
    const failed = afterFailure(stored, retryOf(work), failure, now)
    if (!(await this.#swap(work, stored, failed))) return this.#context.queues.remove(work)
    const counts = this.#context.countsOf(work.kind)
    counts.called(work.key)
    counts.timersFailed += 1
    logFailure(work, failed, failed.due - now, failure.place)
    // A reminded claimant gives the timer back to its owner.
    this.#requeue(work, failed, failure === INTERRUPTED ? [] : work.passed)
  }

  #requeue(work: Work, stored: FoundTimer | undefined, passed = work.passed): void {
    this.#context.queues.remove(work)
    if (stored !== undefined) this.#context.offer({ ...stored, passed })
  }

  /** Tries until the store answers, because a claim that stays would pass for a crash. */
  async #swap(work: Work, from: TimerEntry, to: TimerEntry): Promise<boolean> {
    const { swaps, owners } = this.#context
    for (;;) {
      try {
        return (await swaps.swap(from, to)) || (await this.#swapOverwritten(work, to))
      } catch (error) {
        if (!owners.isActive(work.kind)) throw error
        await this.#pauseAfter(error)
      }
    }
  }

  async #pace(refusal: Refusal | undefined, mayHaveActed: boolean): Promise<void> {
    if (refusal === undefined || refusal.code === 'STATE_TOO_NEW') {
      this.#refusals = 0
      return
    }
    const ms = refusal.code === 'STALE' && !mayHaveActed ? actorPauseMs(this.#refusals) : ENTITY_POLL_MS
    this.#refusals += 1
    if (ms > 0) await this.#pause(ms)
  }

  async #pauseAfter(error: unknown): Promise<void> {
    // StoreHealth reports a failure of the store, and callers see a key's full queue.
    areaLog('store').debug(`the timers of ${JSON.stringify(this.#queue.path)} wait: ${describeError(error)}`)
    await this.#pause(ENTITY_POLL_MS)
  }

  async #pause(ms: number): Promise<void> {
    await pause(ms, { timer: startRealTimer, scopes: [this.#context.runtime.scope] })
  }
}

function retryOf({ kind, functionName }: Work): Retry {
  return kinds.get(kind)!.retryOf(functionName)
}
