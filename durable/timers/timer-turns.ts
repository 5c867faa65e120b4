import { untilCancelled } from '../../node/scopes/cancel-scope.ts'
import { type Activation, storeRefusal } from '../replica/batches.ts'
import { rowOf } from '../replica/cache.ts'
import { refuseNewerRow } from '../replica/calls.ts'
import { stateOf } from '../replica/transaction.ts'
import { pack } from '../store/format.ts'
import { Attempt, type AttemptContext } from './attempt.ts'
import { lackedMigration, thrownFailure } from './retries.ts'
import { kindOf, type Work } from './work.ts'

/** Sends that share a commit block the event loop for about this long. The rest waits for the next. @limit Internal */
const SEND_BATCH_MS = 20

/** Holds a key, loads its row, and takes the attempts of its timers through their steps. */
export class TimerTurns {
  readonly #context: AttemptContext
  /** By path, the attempts of the turns that have begun. */
  readonly #attempts = new Map<string, readonly Attempt[]>()

  constructor(context: AttemptContext) {
    this.#context = context
  }

  isSynchronous(work: Work): boolean {
    return this.#context.calls.synchronous.has(kindOf(work).functions.get(work.functionName))
  }

  /** Whether a call's function holds the key now. */
  isBusy({ timer }: Work): boolean {
    return this.#context.calls.active.get(timer.path)?.turn !== undefined
  }

  isRunning(work: Work): boolean {
    return this.#attempts.get(work.timer.path)?.find((attempt) => attempt.work === work)?.state === 'running'
  }

  /** Claims and runs timers of one key, whose changes share a commit. It does not wait for that commit. */
  async run(works: readonly Work[]): Promise<Attempt[]> {
    return await this.#takeTurn(works, async (activation, attempts) => {
      // The row was read before the claims found the timers. So its revision shows whether any has fired since.
      await Promise.all(attempts.map(async (attempt) => await attempt.claim()))
      const until = performance.now() + SEND_BATCH_MS
      for (const attempt of attempts.filter(({ state }) => state === 'claimed')) {
        if (this.#context.runtime.scope.cancelled) return
        await attempt.run(activation)
        if (!this.isSynchronous(attempt.work) || performance.now() > until) return
      }
    })
  }

  async replaceFunction(work: Work, name: string): Promise<Attempt[]> {
    return await this.#takeTurn(
      [work],
      async (activation, [attempt]) => await attempt!.replaceFunction(activation, name),
    )
  }

  async #takeTurn(
    works: readonly Work[],
    use: (activation: Activation, attempts: readonly Attempt[]) => Promise<void>,
  ): Promise<Attempt[]> {
    const { calls, runtime } = this.#context
    const { path } = works[0]!.timer
    const attempts = works.map((work) => new Attempt(this.#context, work))
    this.#attempts.set(path, attempts)
    try {
      await calls.hold(path, async (activation) => {
        if (runtime.drain.hasBegun) return
        const isPrepared = await untilCancelled(runtime.scope, this.#prepare(activation, attempts))
        if (isPrepared) await use(activation, attempts)
      })
      return attempts
    } finally {
      this.#attempts.delete(path)
    }
  }

  /** Gives the key a durable row, and the attempts their bodies. If it returns false, it has ended the first attempt. */
  async #prepare(activation: Activation, attempts: readonly Attempt[]): Promise<boolean> {
    const first = attempts[0]!
    try {
      await activation.settled
      if (!this.#mayUseCache(activation, first.work)) await this.#loadRow(activation, first)
      if (first.state === 'gone' || !this.#checkVersion(activation, first)) return false
      await this.#loadBodies(attempts)
      return activation.row!.state !== undefined || (await this.#createRow(activation, first))
    } catch (error) {
      this.#context.retryLog.note(`loading ${JSON.stringify(activation.path)} for a timer`, error)
      first.abandon({ type: 'refused', refusal: storeRefusal(error) })
      return false
    }
  }

  /** A synchronous function on an outdated row only runs again. An async one may have acted on it. */
  #mayUseCache({ row }: Activation, work: Work): boolean {
    return row?.state !== undefined && this.isSynchronous(work) && work.timer.attempts === 0
  }

  async #loadRow(activation: Activation, attempt: Attempt): Promise<void> {
    const { path, name } = attempt.work.timer
    const knownRev = activation.row?.state === undefined ? undefined : activation.row.rev
    const loaded = await this.#context.calls.loads.load({ path, timer: name, knownRev })
    if (loaded.rev !== knownRev) activation.row = rowOf(loaded)
    attempt.read(loaded.timer)
  }

  /** Returns whether this replica's code can read the row. */
  #checkVersion(activation: Activation, attempt: Attempt): boolean {
    const kind = kindOf(attempt.work)
    const { version } = activation.row!
    if (refuseNewerRow(activation, kind) === undefined) return true
    attempt.abandon({ type: 'unable', failure: lackedMigration(kind, activation.path, version) })
    return false
  }

  async #loadBodies(attempts: readonly Attempt[]): Promise<void> {
    const { loads } = this.#context.calls
    const unread = attempts.filter(({ state }) => state === 'unread')
    await Promise.all(unread.map(async (attempt) => attempt.read(await loads.loadTimer(attempt.work.timer))))
  }

  /** An absent row has no revision, and so could not keep a second replica from firing the same send. */
  async #createRow(activation: Activation, attempt: Attempt): Promise<boolean> {
    const kind = kindOf(attempt.work)
    try {
      const state = pack(stateOf(kind, activation.row!), 'state')
      const changes = { state, version: kind.migrations.length, clearsTimers: false, timers: [], sends: [] }
      const refusal = await this.#context.calls.commits.add(activation, changes, [])
      if (refusal !== undefined) attempt.abandon({ type: 'refused', refusal })
      return refusal === undefined
    } catch (error) {
      // The kind's `initial` has thrown, or returned what cannot be stored.
      attempt.abandon({ type: 'failed', failure: thrownFailure(error) })
      return false
    }
  }
}
