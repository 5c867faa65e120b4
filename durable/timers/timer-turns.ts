import { untilCancelled } from '../../node/scopes/cancel-scope.ts'
import { pack } from '../store/format.ts'
import { newHold } from '../store/holds.ts'
import { sourceOf } from '../store/timer-names.ts'
import { type Activation, type Loads, STALE, storeRefusal } from '../transaction/batches.ts'
import { rowOf } from '../transaction/cache.ts'
import { refuseNewerRow } from '../transaction/calls.ts'
import { stateOf } from '../transaction/transaction.ts'
import { Attempt, type AttemptContext } from './attempt.ts'
import { missingMigration, thrownFailure } from './retries.ts'
import { isNewSend, kindOf, needsClaim, retryOf, type Work } from './work.ts'

/** Sends that share a commit block the event loop for about this long. The rest waits for the next commit. @limit Internal */
const SEND_BATCH_MS = 20
/** A synchronous function that has once run for this long holds its key like an async one. @limit Internal */
const SLOW_FUNCTION_MS = 500
/** A hold's receipt outlasts the attempt's timeout by this much, which allows for wrong clocks. */
const HOLD_MARGIN_MS = 120_000

/** The attempts that have a key's lock. */
interface TimerTurn {
  readonly activation: Activation
  readonly attempts: readonly Attempt[]
}

/** Takes a key's lock, loads its row, and takes the attempts of its timers through their steps. */
export class TimerTurns {
  readonly #context: AttemptContext
  /** By path. */
  readonly #turns = new Map<string, TimerTurn>()
  readonly #slowFunctions = new WeakSet<object>()

  constructor(context: AttemptContext) {
    this.#context = context
  }

  get hasAttempts(): boolean {
    return this.#turns.size > 0
  }

  isSynchronous(work: Work): boolean {
    return this.#context.calls.synchronous.has(functionOf(work))
  }

  /** Whether a call's function holds the key now. */
  isBusy({ timer }: Work): boolean {
    return this.#context.calls.active.get(timer.path)?.invocation !== undefined
  }

  /** Waits for the calls that hold the key or wait for it. */
  async untilIdle({ timer }: Work): Promise<void> {
    await this.#context.calls.withLock(timer.path, async () => {})
  }

  isRunning(work: Work): boolean {
    return this.#turns.get(work.timer.path)?.attempts.find((attempt) => attempt.work === work)?.state === 'running'
  }

  /**
   * Claims and runs timers of one key, whose changes share a commit. It does not wait for the commit of quick sends.
   *
   * @param onBegin called before each function
   */
  async run(works: readonly Work[], onBegin?: () => void): Promise<Attempt[]> {
    return await this.#takeTurn(works, async (turn) => {
      if (!needsClaim(works[0]!)) return await this.#runUnclaimed(turn)
      // The row was read before the claims found the timers. So its revision shows whether any has fired since.
      await Promise.all(turn.attempts.map(async (attempt) => await attempt.claim()))
      const needsHold = works.some((work) => this.#needsHold(work))
      if (needsHold) await this.#hold(turn)
      await this.#runClaimed(turn, needsHold, onBegin)
      // The lock is kept until the commit, because a call that shared the write could make the store refuse it.
      if (needsHold) await turn.activation.settled
    })
  }

  async replaceFunction(work: Work, name: string): Promise<Attempt[]> {
    return await this.#takeTurn(
      [work],
      async ({ activation, attempts }) => await attempts[0]!.replaceFunction(activation, name),
    )
  }

  /** Cancels the running functions whose timers are gone, or whose rows have changed. @throws StoreFailed */
  async cancelLost(loads: Loads): Promise<void> {
    const checks = this.#turns.values().map(async ({ activation, attempts }) => {
      const attempt = attempts.find(({ state }) => state === 'running')
      // While an earlier commit is under way, the row's revision is not known.
      if (attempt === undefined || activation.settled !== undefined) return
      const { path, name, id } = attempt.work.timer
      const revision = activation.row?.rev
      const stored = await loads.load({ path, timer: name, skipsState: true })
      if (stored.timer?.id !== id || stored.rev !== revision) attempt.cancel()
    })
    await Promise.all(checks)
  }

  /** Whether an attempt must hold its key. Only a new send of a quick function with no settings may simply run again. A hold would double its writes. */
  #needsHold(work: Work): boolean {
    if (!isNewSend(work) || sourceOf(work.timer).type === 'schedule') return true
    if (!this.isSynchronous(work) || this.#slowFunctions.has(functionOf(work))) return true
    return work.passed.length > 0 || kindOf(work).hasSettings(work.functionName)
  }

  /** Makes other replicas wait with this key until the claim ends. If the store refuses that, no function runs. */
  async #hold({ activation, attempts }: TimerTurn): Promise<void> {
    const { calls, receiptTime } = this.#context
    const first = attempts.find(({ state }) => state === 'claimed')
    if (first === undefined) return
    const expires = Math.ceil(receiptTime() + retryOf(first.work).timeoutMs + HOLD_MARGIN_MS)
    const { revision, receipt } = newHold(first.work.timer, expires)
    const changes = { ...calls.rewrite(kindOf(first.work), activation.path, activation.row!), revision }
    const refusal = await calls.commits.add(activation, changes, [receipt])
    if (refusal !== undefined) for (const attempt of attempts) attempt.abandon({ type: 'refused', refusal })
  }

  /** Runs one timer with no claim and no hold, so that its commit is its only write. */
  async #runUnclaimed({ activation, attempts }: TimerTurn): Promise<void> {
    await attempts[0]!.runUnclaimed(activation)
    // The timer may be gone. The store's refusal must then not hit a call that has shared the commit.
    await activation.settled
  }

  async #runClaimed({ activation, attempts }: TimerTurn, hasHold: boolean, onBegin?: () => void): Promise<void> {
    const began = performance.now()
    for (const attempt of attempts.filter(({ state }) => state === 'claimed')) {
      if (this.#context.runtime.scope.cancelled) return
      onBegin?.()
      await attempt.run(activation, hasHold)
      const ms = performance.now() - began
      if (ms > SLOW_FUNCTION_MS && this.isSynchronous(attempt.work)) this.#slowFunctions.add(functionOf(attempt.work))
      if (ms > SEND_BATCH_MS || !this.isSynchronous(attempt.work)) return
    }
  }

  async #takeTurn(works: readonly Work[], use: (turn: TimerTurn) => Promise<void>): Promise<Attempt[]> {
    const { calls, runtime } = this.#context
    const { path } = works[0]!.timer
    const attempts = works.map((work) => new Attempt(this.#context, work))
    try {
      await calls.withLock(path, async (activation) => {
        if (runtime.drain.hasBegun) return
        const turn = { activation, attempts }
        this.#turns.set(path, turn)
        const isPrepared = await untilCancelled(runtime.scope, this.#prepare(turn))
        if (isPrepared) await use(turn)
      })
      return attempts
    } finally {
      this.#turns.delete(path)
    }
  }

  /** Gives the key a durable row, and the attempts their bodies. If it returns false, it has ended the first attempt. */
  async #prepare({ activation, attempts }: TimerTurn): Promise<boolean> {
    const first = attempts[0]!
    try {
      await activation.settled
      if (!this.#mayUseCache(activation, first.work)) await this.#loadRow(activation, first)
      if (first.state === 'gone' || first.state === 'refused' || !this.#checkVersion(activation, first)) return false
      await this.#loadBodies(attempts)
      return activation.row!.state !== undefined || (await this.#createRow(activation, first))
    } catch (error) {
      this.#context.retryLog.report(`loading ${JSON.stringify(activation.path)} for a timer`, error)
      first.abandon({ type: 'refused', refusal: storeRefusal(error) })
      return false
    }
  }

  /** A synchronous function on an outdated row only runs again. An async function may have had side effects by then. */
  #mayUseCache({ row }: Activation, work: Work): boolean {
    return row?.state !== undefined && this.isSynchronous(work) && work.timer.attempts === 0
  }

  async #loadRow(activation: Activation, attempt: Attempt): Promise<void> {
    const { calls } = this.#context
    const { path, name } = attempt.work.timer
    const knownRev = activation.row?.state === undefined ? undefined : activation.row.rev
    const loaded = await calls.loads.load({ path, timer: name, knownRev })
    attempt.read(loaded.timer)
    if (loaded.rev === knownRev) return
    const isHeld = await calls.isHeldElsewhere(path, loaded.rev)
    activation.row = isHeld ? undefined : rowOf(loaded)
    if (isHeld) attempt.abandon({ type: 'refused', refusal: STALE })
  }

  /** Returns whether this replica's code can read the row. */
  #checkVersion(activation: Activation, attempt: Attempt): boolean {
    const kind = kindOf(attempt.work)
    const { version } = activation.row!
    if (refuseNewerRow(activation, kind) === undefined) return true
    attempt.abandon({ type: 'unable', failure: missingMigration(kind, activation.path, version) })
    return false
  }

  async #loadBodies(attempts: readonly Attempt[]): Promise<void> {
    const { loads } = this.#context.calls
    const unread = attempts.filter(({ state }) => state === 'unread')
    await Promise.all(unread.map(async (attempt) => attempt.read(await loads.loadTimer(attempt.work.timer))))
  }

  /**
   * Stores the initial state. An absent row has no revision, and so could not keep a second replica from firing the
   * same send.
   */
  async #createRow(activation: Activation, attempt: Attempt): Promise<boolean> {
    const { calls } = this.#context
    const kind = kindOf(attempt.work)
    try {
      const state = pack(stateOf(kind, activation.row!), 'state')
      const changes = calls.rewrite(kind, activation.path, { state, version: kind.migrations.length })
      // A send that was erased meanwhile must not bring its key back.
      const refusal = await calls.commits.add(activation, { ...changes, fired: attempt.work.timer }, [])
      if (refusal !== undefined) attempt.abandon({ type: 'refused', refusal })
      return refusal === undefined
    } catch (error) {
      // The kind's `initial` has thrown, or returned what cannot be stored.
      attempt.abandon({ type: 'failed', failure: thrownFailure(error) })
      return false
    }
  }
}

function functionOf(work: Work): object {
  return kindOf(work).functions.get(work.functionName)!
}
