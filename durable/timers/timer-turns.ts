import { describeCauses, describeError } from '../../node/errors/errors.ts'
import { isError } from '../../node/errors/is-error.ts'
import { placeInProgram } from '../../node/errors/stack-place.ts'
import { CancelScope, untilCancelled } from '../../node/scopes/cancel-scope.ts'
import { wallTime } from '../../node/scopes/clock.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { CallScope } from '../../rpc/caller/call-scope.ts'
import { kinds } from '../entity/kind.ts'
import { IDEMPOTENT_MS, type Refusal } from '../entity/protocol.ts'
import { fromBytes, pack, toBytes } from '../store/format.ts'
import type { StoredTimer, TimerEntry } from '../store/store.ts'
import { isUnchanged, withClaim } from '../store/timer-status.ts'
import { type Activation, storeRefusal } from '../replica/batches.ts'
import { rowOf } from '../replica/cache.ts'
import { type Calls, type Outcome, refuseNewerRow } from '../replica/calls.ts'
import { stateOf } from '../replica/transaction.ts'
import { type Failure, failuresOf } from './retries.ts'
import type { Swaps } from './swaps.ts'
import { argumentsOf, type Work } from './work.ts'

/** Sends that share a commit block the event loop for about this long. The rest waits for the next. @limit Internal */
const SEND_BATCH_MS = 20

/** How a timer's turn has ended. `gone` means that it has changed in the store, and `skipped` that it has not run. */
export type Ending =
  | { readonly type: 'committed' | 'gone' | 'skipped' }
  | { readonly type: 'replaced'; readonly timer: StoredTimer }
  | { readonly type: 'failed'; readonly failure: Failure }
  | { readonly type: 'refused'; readonly refusal: Refusal }

/** One timer in a turn. */
export interface Attempt {
  readonly work: Work
  body: string | undefined
  /** The timer with this replica's claim, once the store may have that. */
  claimed?: TimerEntry
  ending: Ending | Promise<Ending>
}

export interface TimerTurnsOptions {
  readonly runtime: ActorRuntime
  readonly calls: Calls
  readonly swaps: Swaps
  /** The time from which new receipts count. */
  readonly receiptTime: () => number
}

const SKIPPED: Ending = { type: 'skipped' }
const GONE: Ending = { type: 'gone' }

/** Runs timers while it holds their key. */
export class TimerTurns {
  /** The timers whose functions run now. */
  readonly running = new Set<Work>()
  readonly #options: TimerTurnsOptions
  /** Whether a function that has run has never returned a promise. */
  readonly #isPlain = new WeakMap<object, boolean>()

  constructor(options: TimerTurnsOptions) {
    this.#options = options
  }

  isPlain({ kind, functionName }: Work): boolean {
    const fn = kinds.get(kind)!.functions.get(functionName)
    return fn !== undefined && this.#isPlain.get(fn) === true
  }

  /** Whether a call's function holds the key now. */
  isBusy({ timer }: Work): boolean {
    return this.#options.calls.active.get(timer.path)?.turn !== undefined
  }

  /** Claims and runs timers of one key, whose changes share a commit. */
  async run(works: readonly Work[]): Promise<Attempt[]> {
    return await this.#inTurn(works, async (activation, attempts) => {
      // The row was read before the claims found the timers. So its revision shows whether any has fired since.
      await Promise.all(attempts.map(async (attempt) => await this.#claim(attempt)))
      const until = performance.now() + SEND_BATCH_MS
      for (const attempt of attempts.filter(({ ending }) => ending === SKIPPED)) {
        if (this.#options.runtime.scope.cancelled) return
        await this.#runFunction(activation, attempt)
        if (!this.isPlain(attempt.work) || performance.now() > until) return
      }
    })
  }

  /** Gives a timer another function. The row's new revision keeps an attempt that still runs elsewhere from committing. */
  async replaceFunction(work: Work, name: string): Promise<Attempt[]> {
    return await this.#inTurn([work], async (activation, [attempt]) => {
      const body = toBytes(pack([name, argumentsOf(attempt!.body!)], 'args'))
      const timer = { ...work.timer, attempts: 0, body }
      const changes = {
        ...activation.row!,
        clearsTimers: false,
        timers: [[timer.name, timer] as const],
        sends: [],
        fired: work.timer,
      }
      const refusal = await this.#options.calls.commits.add(activation, changes, [])
      attempt!.ending = refusal === undefined ? { type: 'replaced', timer } : { type: 'refused', refusal }
    })
  }

  async #inTurn(
    works: readonly Work[],
    use: (activation: Activation, attempts: Attempt[]) => Promise<void>,
  ): Promise<Attempt[]> {
    const { calls, runtime } = this.#options
    const attempts = works.map((work): Attempt => ({ work, body: work.body, ending: SKIPPED }))
    const first = attempts[0]!
    await calls.hold(first.work.timer.path, async (activation) => {
      if (runtime.drain.hasBegun) return
      const obstacle = await untilCancelled(runtime.scope, this.#prepare(activation, attempts).catch(refusedByStore))
      if (obstacle === undefined) await use(activation, attempts)
      else first.ending = obstacle
    })
    return attempts
  }

  /** Gives the key a durable row, and the attempts their bodies. Returns the first attempt's ending if it cannot run. */
  async #prepare(activation: Activation, attempts: readonly Attempt[]): Promise<Ending | undefined> {
    const { work } = attempts[0]!
    await activation.settled
    // A plain function on an outdated row only runs again. An async one may have acted on it.
    const mayUseCache = activation.row?.state !== undefined && this.isPlain(work) && work.timer.attempts === 0
    if (!mayUseCache && !(await this.#loadRow(activation, attempts[0]!))) return GONE
    const refusal = refuseNewerRow(activation, kinds.get(work.kind)!)
    if (refusal !== undefined) return { type: 'refused', refusal }
    await Promise.all(attempts.filter(({ body }) => body === undefined).map(async (one) => await this.#loadBody(one)))
    return activation.row!.state === undefined ? await this.#createRow(activation, work) : undefined
  }

  /** Returns whether the timer is unchanged. */
  async #loadRow(activation: Activation, attempt: Attempt): Promise<boolean> {
    const { timer } = attempt.work
    const knownRev = activation.row?.state === undefined ? undefined : activation.row.rev
    const loaded = await this.#options.calls.loads.load({ path: timer.path, timer: timer.name, knownRev })
    if (loaded.rev !== knownRev) activation.row = rowOf(loaded)
    if (!isUnchanged(timer, loaded.timer)) return false
    attempt.body = fromBytes(loaded.timer!.body)
    return true
  }

  async #loadBody(attempt: Attempt): Promise<void> {
    const stored = await this.#options.calls.loads.loadTimer(attempt.work.timer)
    if (isUnchanged(attempt.work.timer, stored)) attempt.body = fromBytes(stored!.body)
    else attempt.ending = GONE
  }

  /** An absent row has no revision, and so could not keep a second replica from firing the same send. */
  async #createRow(activation: Activation, work: Work): Promise<Ending | undefined> {
    const kind = kinds.get(work.kind)!
    try {
      const state = pack(stateOf(kind, activation.row!), 'state')
      const changes = { state, version: kind.migrations.length, clearsTimers: false, timers: [], sends: [] }
      const refusal = await this.#options.calls.commits.add(activation, changes, [])
      return refusal && { type: 'refused', refusal }
    } catch (error) {
      return thrown(error)
    }
  }

  /** Records the attempt before it runs, so that it counts even if it kills this process. */
  async #claim(attempt: Attempt): Promise<void> {
    if (attempt.ending !== SKIPPED) return
    const { runtime, swaps } = this.#options
    const { timer, kind, functionName, body, isUnverified } = attempt.work
    const expectedBody = isUnverified === true ? toBytes(body!) : undefined
    const peerId = runtime.self.id
    const inc = runtime.discovery.state.registry.get(peerId)?.inc ?? 0
    const until = Math.ceil(wallTime() + kinds.get(kind)!.retryOf(functionName).timeoutMs)
    attempt.claimed = withClaim({ ...timer, attempts: failuresOf(timer) }, { peerId, inc, until })
    try {
      if (!(await swaps.swap(timer, attempt.claimed, expectedBody))) attempt.ending = GONE
    } catch (error) {
      attempt.ending = refusedByStore(error)
    }
  }

  async #runFunction(activation: Activation, attempt: Attempt): Promise<void> {
    const { runtime, calls, receiptTime } = this.#options
    const { work, claimed: timer } = attempt
    const { key, functionName: name } = work
    const kind = kinds.get(work.kind)!
    const fn = kind.functions.get(name)!
    const limits = { signals: [], timeoutMs: kind.retryOf(name).timeoutMs }
    const scope = new CallScope(runtime.scope, new CancelScope(), limits, 'running a timer or send')
    this.running.add(work)
    try {
      const { path, id: callId } = work.timer
      const lastRun = receiptTime() + IDEMPOTENT_MS
      const call = { kind, key, path, name, args: argumentsOf(attempt.body!), callId, lastRun, chain: [], timer }
      const running = calls.runFunction(activation, call, scope)
      const hasReturned = activation.turn === undefined
      this.#isPlain.set(fn, hasReturned && this.#isPlain.get(fn) !== false)
      attempt.ending = endingOf(await running, hasReturned)
    } catch (error) {
      const text = runtime.scope.cancelled
        ? `${runtime.self.name} stopped during the attempt (${runtime.scope.reason!.why})`
        : describeError(scope.explain(error))
      attempt.ending = { type: 'failed', failure: { text, wasInterrupted: runtime.scope.cancelled } }
    } finally {
      this.running.delete(work)
      scope.close()
    }
  }
}

async function endingOf({ reply, failure, settled }: Outcome, isPlain: boolean): Promise<Ending> {
  const refusal = settled === undefined ? (reply as Refusal) : await settled
  // Only a stale row excuses an error. An async function began on a fresh one, and may have acted on the world.
  if (failure !== undefined && (refusal?.code !== 'STALE' || !isPlain)) return thrown(failure.error)
  // The function's own changes may be what the store cannot take.
  if (refusal?.code === 'STORE_FAILED') return { type: 'failed', failure: { text: refusal.message } }
  return refusal === undefined ? { type: 'committed' } : { type: 'refused', refusal }
}

function thrown(error: unknown): Ending {
  const place = isError(error) ? placeInProgram(error.stack) : undefined
  return { type: 'failed', failure: { text: describeError(error) + describeCauses(error), place } }
}

function refusedByStore(error: unknown): Ending {
  return { type: 'refused', refusal: storeRefusal(error) }
}
