// Runs the calls of one replica. docs/internals/commit-once.md explains why each commits at most once.
import { pause } from '../../node/async/wait-at-most.ts'
import { CancelScope, currentScope, untilCancelled } from '../../node/scopes/cancel-scope.ts'
import { startRealTimer } from '../../node/scopes/clock.ts'
import { currentTracing } from '../../node/scopes/tracing.ts'
import type { Kind } from '../kind/kind.ts'
import { isAnswer, type Refusal, type Reply } from '../kind/protocol.ts'
import { findHolder, isHeldRevision } from '../store/holds.ts'
import type { Store, StoredRow, StoreResult } from '../store/store.ts'
import { readTimer, type TimerClaim } from '../store/timer-status.ts'
import { Activation, type CommitListener, Commits, Loads, STALE, storeRefusal } from './batches.ts'
import { IdleCache, type Row, rowOf } from './cache.ts'
import { followsKnownToken, lookUpOrder, recordToken } from './call-order.ts'
import type { Call } from './call.ts'
import { FunctionRun } from './function-run.ts'
import { receiptsToWrite, refuseChanged, replyFromReceipts } from './receipts.ts'
import { type Changes, refuseNewer, shownStateOf, stateOf, type TransactionContext } from './transaction.ts'
import { refuseUser } from './user-access.ts'

/** How often a replica checks whether a timer's attempt at another replica has ended. */
export const CLAIM_CHECK_MS = 250

export interface Outcome {
  readonly reply?: Reply | undefined
  readonly failure?: { readonly error: unknown } | undefined
  /** The store's answer, which the caller must wait for. A refusal replaces the reply or the failure. */
  readonly settled?: Promise<Refusal | undefined>
  /** Whether the function has returned a promise in this run. */
  readonly wasAsync?: boolean
}

/** What the store has for a call. Only a repeat with an idempotency id needs a separate load for its round's receipt. */
type Found = readonly [
  ofRound: StoreResult | undefined,
  loaded: StoreResult,
  ofStep: Uint8Array | undefined,
  ofMark: StoreResult | undefined,
]

export interface CallsOptions extends Omit<CommitListener, 'release'> {
  readonly store: Store
  /** Throws if sends cannot reach a kind. */
  readonly checkTarget: (kind: string) => void
  /** Whole milliseconds since 1970. */
  readonly now: () => number
  readonly fieldsOf: TransactionContext['fieldsOf']
  /** Whether a key must wait for another replica's attempt that holds it. */
  readonly keepsKey: (path: string, claim: TimerClaim) => Promise<boolean>
  /** Throws once a nested call is found to wait in a cycle. A cancel of the current scope ends the search. */
  readonly findCycle: (call: Call) => Promise<never>
}

/** Runs the calls of each key in turn, as transactions. */
export class Calls {
  readonly active = new Map<string, Activation>()
  readonly cache = new IdleCache()
  readonly synchronous = new SynchronousFunctions()
  readonly loads: Loads
  readonly commits: Commits
  readonly #options: CallsOptions
  readonly #context: TransactionContext

  constructor(options: CallsOptions) {
    this.#options = options
    this.loads = new Loads(options.store)
    this.#context = {
      checkTarget: options.checkTarget,
      now: options.now,
      fieldsOf: options.fieldsOf,
      loadTimer: (timer) => this.loads.loadTimer(timer),
    }
    this.commits = new Commits(options.store, { ...options, release: (one) => this.#release(one) })
  }

  /**
   * Resolves when the outcome is durable.
   *
   * @param mayGuess whether a run's start may first try without a load, on the guess that its key is new
   * @throws what the function threw
   */
  async serve(call: Call, mayGuess = true): Promise<Reply> {
    const scope = currentScope()
    const activation = this.#activate(call.path)
    const isGuess = mayGuess && activation.row === undefined && activation.refCount === 1 && isLikelyNew(call)
    try {
      const waiting = call.chain.length === 0 ? activation.lock.acquire(scope) : this.#acquireNested(activation, call)
      if (waiting !== undefined) await waiting
      if (isGuess) activation.row = { rev: 0, version: 0, state: undefined }
      let outcome: Outcome
      try {
        outcome = await this.#takeTurn(activation, call, scope)
      } finally {
        activation.lock.release()
      }
      if (outcome.settled !== undefined) {
        const refusal = await untilCancelled(scope, outcome.settled)
        if (refusal === STALE && isGuess) return await this.serve(call, false)
        if (refusal !== undefined) return refusal
      }
      if (outcome.failure !== undefined) throw outcome.failure.error
      return outcome.reply!
    } finally {
      this.#release(activation)
    }
  }

  /** Holds a key's lock while timers use it. */
  async withLock(path: string, use: (activation: Activation) => Promise<void>): Promise<void> {
    const activation = this.#activate(path)
    try {
      await activation.lock.acquire(currentScope())
      await use(activation).finally(() => activation.lock.release())
    } finally {
      this.#release(activation)
    }
  }

  /** Caches a row that a query has found, and that a call is about to need. */
  prefetch(row: StoredRow): void {
    const { path, rev } = row
    if (!this.active.has(path) && !isHeldRevision(rev)) this.cache.put(path, this.cache.take(path) ?? rowOf(row))
  }

  /** The changes that only store a row again, which gives it a new revision. */
  rewrite(kind: Kind, path: string, { state, version }: Omit<Row, 'rev'>): Changes {
    const changes = { state, version, fields: undefined, clearsTimers: false, timers: [], sends: [] }
    if (kind.fields === undefined) return changes
    try {
      return { ...changes, fields: this.#options.fieldsOf(kind, path, stateOf(kind, changes)) }
    } catch {
      // The row becomes stale, and the repair reports why. The timer that needs this write may correct the state.
      return changes
    }
  }

  /** Whether a row that was just loaded belongs to an attempt at another replica. @throws StoreFailed */
  async isHeldElsewhere(path: string, revision: number): Promise<boolean> {
    const holder = await findHolder((request) => this.loads.load(request), path, revision)
    const status = holder && readTimer(holder)
    return status?.type === 'running' && (await this.#options.keepsKey(path, status.claim))
  }

  /** Waits for a key's lock, and meanwhile looks for a deadlock, because the callers of a nested call hold other keys. */
  #acquireNested({ lock }: Activation, call: Call): Promise<void> | undefined {
    const scope = new CancelScope(currentScope())
    const waiting = lock.acquire(scope)
    if (waiting === undefined) {
      scope.close()
      return undefined
    }
    let cycle: unknown
    scope.run(this.#options.findCycle, call).catch((error: unknown) => {
      if (!scope.cancelled) cycle = error
      scope.cancel('the call waits in a cycle')
    })
    return waiting
      .catch((error: unknown) => Promise.reject(cycle ?? error))
      .finally(() => {
        scope.cancel('the call has its turn')
        scope.close()
      })
  }

  /** Runs a call that holds its key's lock, and queues its commit. */
  async #takeTurn(activation: Activation, given: Call, scope: CancelScope): Promise<Outcome> {
    const isSynchronous = this.synchronous.has(given.kind.functions.get(given.name))
    const looksUp = needsLookUp(given) && !(isSynchronous && followsKnownToken(activation, given))
    // A look-up must see the writes of earlier calls. An async function can act on the world, which no refusal undoes.
    if (activation.settled !== undefined && (looksUp || !isSynchronous)) await untilCancelled(scope, activation.settled)

    // The order is looked up before the row, so that the row has the changes of any predecessor that is found.
    const ordered = looksUp && given.order !== undefined ? lookUpOrder(this.loads, given, given.order) : undefined
    const reply = looksUp || activation.row === undefined ? await this.#load(activation, given, scope) : undefined
    // `allow` also guards a stored result, because the user may have lost access since the first attempt.
    if (reply !== undefined) return { reply: isAnswer(reply) ? (refuseCaller(activation, given) ?? reply) : reply }
    const call = ordered === undefined ? given : await untilCancelled(scope, ordered)
    if ('code' in call) return { reply: call }
    scope.throwIfCancelled()

    const refusal = refuseNewerRow(activation, call.kind)
    if (refusal !== undefined) return { reply: refusal }

    const denial = refuseCaller(activation, call)
    // Like a function's error, a denial counts only if the store confirms that the row was current.
    if (denial !== undefined)
      return { reply: denial, settled: this.commits.add(activation, undefined, receiptsToWrite(call, undefined)) }
    return await this.runFunction(activation, call, scope)
  }

  /** Runs a function on the loaded row of a key that is held, and queues its commit. @throws Cancelled */
  async runFunction(activation: Activation, call: Call, scope: CancelScope): Promise<Outcome> {
    const run = new FunctionRun(activation, call, scope)
    const fn = call.kind.functions.get(call.name)!
    let wasAsync = false
    try {
      const returned = run.start(this.#context)
      wasAsync = isThenable(returned)
      this.synchronous.recordReturn(fn, wasAsync)
      const value = isThenable(returned) ? await run.untilReturned(returned) : returned
      // The function may have blocked the event loop past its deadline. The pause lets the deadline's timer fire.
      if (run.isPastDeadline) await pause(1, { scopes: [scope] })
      run.succeed(value)
    } catch (error) {
      run.fail(error)
    } finally {
      run.end()
    }
    return this.#queueCommit(activation, run, wasAsync)
  }

  #queueCommit(
    activation: Activation,
    { call, row, reply, failure, changes, result }: FunctionRun,
    wasAsync: boolean,
  ): Outcome {
    // The store has refused an earlier call's changes while the function ran on them.
    if (activation.row !== row) return { reply: STALE }
    if (reply !== undefined && !isAnswer(reply)) return { reply }
    // Without changes, only an async function can have had an effect.
    const hasEffect = result !== undefined && (changes !== undefined || wasAsync)
    const records = hasEffect ? call.records?.toWrite(result) : undefined
    const receipts = receiptsToWrite(call, result)
    // A step's records have a mark that lasts longer.
    if (hasEffect && call.mark !== undefined && !records?.length) receipts.push(call.mark)
    const settled = this.commits.add(activation, changes, receipts, records)
    if (call.order !== undefined && result !== undefined) recordToken(row, call.order)
    const isOther = records !== undefined && call.records!.earlierId !== undefined
    return { reply: isOther ? asOtherCall(reply!) : reply, failure, settled, wasAsync }
  }

  /** Brings the activation's row up to date. Returns the call's reply if it must not run. */
  async #load(activation: Activation, call: Call, scope: CancelScope): Promise<Reply | undefined> {
    const known = activation.row
    const knownRev = known?.state === undefined ? undefined : known.rev
    let found: Found
    try {
      found = await untilCancelled(scope, this.#read(call, knownRev))
      if (isHeldRevision(found[1].rev)) found = await this.#readUntilFree(call, found, knownRev, scope)
    } catch (error) {
      scope.throwIfCancelled()
      return storeRefusal(error)
    }
    const [ofRound, loaded, ofStep, ofMark] = found
    activation.row = loaded.rev === knownRev ? known! : rowOf(loaded)
    const reply = replyFromReceipts(call, ofStep ? { ...loaded, receipt: loaded.receipt ?? ofStep } : loaded, ofRound)
    return reply ?? (ofMark && refuseChanged(call, ofMark))
  }

  /** Waits for another replica's attempt, which would have to run again if this call changed its row. */
  async #readUntilFree(call: Call, first: Found, knownRev: number | undefined, scope: CancelScope): Promise<Found> {
    let found = first
    while (found[1].rev !== knownRev && (await untilCancelled(scope, this.isHeldElsewhere(call.path, found[1].rev)))) {
      await pause(CLAIM_CHECK_MS, { timer: startRealTimer, scopes: [scope] })
      found = await untilCancelled(scope, this.#read(call, knownRev))
    }
    return found
  }

  /** Asks the store for a call's row, and for the receipts that decide whether it runs. */
  #read({ path, receipt, idReceipt, isRepeat, records, mark }: Call, knownRev: number | undefined): Promise<Found> {
    const roundId = isRepeat === true ? receipt!.id : undefined
    const needsTwoReceipts = idReceipt !== undefined && roundId !== undefined
    const ofRound = needsTwoReceipts ? this.loads.load({ path, id: roundId, knownRev }) : undefined
    const ofStep = records?.load((request) => this.loads.load(request))
    const ofMark = mark && this.loads.load({ path, id: mark.id, skipsState: true })
    // The row comes from the last load, so that it is not older than a receipt that was not found.
    const loaded = this.loads.load({ path, id: idReceipt?.id ?? roundId, knownRev })
    return Promise.all([ofRound, loaded, ofStep, ofMark])
  }

  #activate(path: string): Activation {
    const activation = this.active.getOrInsertComputed(path, () => new Activation(path, this.cache.take(path)))
    activation.refCount += 1
    return activation
  }

  #release(activation: Activation): void {
    activation.refCount -= 1
    if (activation.refCount > 0) return
    this.active.delete(activation.path)
    if (activation.row !== undefined) this.cache.put(activation.path, activation.row)
  }
}

/** Whether the store may hold a receipt for the call, or a change that must keep its user's function from starting. */
function needsLookUp({ isRepeat, idReceipt, user }: Call): boolean {
  return isRepeat === true || idReceipt !== undefined || user !== undefined
}

/**
 * Whether a call may run without a load, as if its key had no row. If the row exists, the store refuses the write. A traced
 * start always loads, because its span would show a run that never was.
 */
function isLikelyNew(call: Call): boolean {
  return call.name === 'start' && call.kind.workflow !== undefined && !needsLookUp(call) && !currentTracing()
}

/** Asks `allow` about a user's call, on the row that its function would see. */
function refuseCaller(activation: Activation, { kind, key, name, user, args }: Call): Refusal | undefined {
  if (user === undefined) return undefined
  return (
    refuseNewerRow(activation, kind) ??
    refuseUser({ kind, key, name, user, args }, () => shownStateOf(kind, activation.row!))
  )
}

/** Refuses a row that newer code has migrated. */
export function refuseNewerRow(activation: Activation, kind: Kind): Refusal | undefined {
  const refusal = refuseNewer(kind, activation.path, activation.row!.version)
  // The row may be deleted or restored meanwhile, so the next call loads it again. But a running commit needs the row.
  if (refusal !== undefined && activation.settled === undefined) activation.row = undefined
  return refusal
}

function asOtherCall(reply: Reply): Reply {
  return isAnswer(reply) ? [reply[0], false] : reply
}

function isThenable(value: unknown): value is PromiseLike<unknown> {
  return typeof (value as PromiseLike<unknown> | undefined)?.then === 'function'
}

/**
 * Learns from their runs which functions are synchronous. Such a function can run again, so it may start on a row that is
 * not durable yet. Any other function counts as async: it may have side effects, which no refusal undoes.
 *
 * The keyword `async` would not tell, because `(self) => charge(self)` lacks it.
 */
class SynchronousFunctions {
  readonly #isSynchronous = new WeakMap<object, boolean>()

  /** Whether a function has returned before, and never a promise. */
  has(fn: object | undefined): boolean {
    return fn !== undefined && this.#isSynchronous.get(fn) === true
  }

  recordReturn(fn: object, isPromise: boolean): void {
    if (isPromise || !this.#isSynchronous.has(fn)) this.#isSynchronous.set(fn, !isPromise)
  }
}
