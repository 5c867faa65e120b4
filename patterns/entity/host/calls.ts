import { fromBytes, pack, toBytes, unpack } from '../store/format.ts'
import type { Store, StoredReceipt, StoreResult, StoreWrite, TimerEntry } from '../store/store.ts'
import { pause } from '../../../node/async/wait-at-most.ts'
import { InvalidArgument, NotExposed } from '../../../node/errors/errors.ts'
import { CancelScope, currentScope, untilCancelled } from '../../../node/scopes/cancel-scope.ts'
import { isAnyCancellationError } from '../../../node/scopes/cancellation-errors.ts'
import { now, wallTime } from '../../../node/scopes/clock.ts'
import { decode } from '../../../rpc/codec/codec.ts'
import type { Kind } from '../kind.ts'
import type { Refusal, Reply } from '../protocol.ts'
import { Turn, type TurnCall } from '../turn.ts'
import { Activation, Commits, Loads, STALE, storeRefusal } from './batches.ts'
import { IdleCache, type Row } from './cache.ts'
import { type Changes, checkSize, refuseNewer, stateOf, Transaction } from './transaction.ts'

const NO_BYTES = new Uint8Array()
const SPENT: Refusal = { code: 'SPENT', message: 'an earlier attempt has ended without a change' }

type Receipt = Omit<StoredReceipt, 'result'>

/** A call, or a timer that is due. */
export interface Call extends TurnCall {
  readonly kind: Kind
  readonly key: string
  readonly args: readonly unknown[]
  /** The receipt of its round, and that of its idempotency id. A timer has neither. */
  readonly receipt?: Receipt
  readonly idReceipt?: Receipt | undefined
  readonly isRepeat?: boolean
  /** Its function and arguments come from the store. */
  readonly timer?: TimerEntry
}

interface Outcome {
  readonly reply?: Reply
  readonly failure?: { readonly error: unknown }
  /** Settles when the outcome may be told. */
  readonly settled?: Promise<Refusal | undefined>
}

export interface CallsOptions {
  readonly store: Store
  readonly committed: (write: StoreWrite) => void
  /** Throws if sends cannot reach a kind. */
  readonly checkTarget: (kind: string) => void
  /** Throws once a nested call is found to wait in a cycle. It ends with its scope. */
  readonly findCycle: (call: Call) => Promise<never>
}

/** Runs the calls of each key in turn, as transactions. Only the store's checks make them safe. */
export class Calls {
  readonly active = new Map<string, Activation>()
  readonly cache = new IdleCache()
  readonly loads: Loads
  readonly commits: Commits
  readonly #options: CallsOptions

  constructor(options: CallsOptions) {
    this.#options = options
    this.loads = new Loads(options.store)
    this.commits = new Commits(options.store, { committed: options.committed, release: (one) => this.#release(one) })
  }

  /** Resolves when the outcome is durable. A timer that is no longer due gets `SPENT`. @throws what the function threw */
  async serve(call: Call): Promise<Reply> {
    const scope = currentScope()
    let activation = this.active.get(call.path)
    if (activation === undefined)
      this.active.set(call.path, (activation = new Activation(call.path, this.cache.take(call.path))))
    activation.users += 1
    try {
      const waiting = call.chain.length === 0 ? activation.lock.acquire(scope) : this.#acquireNested(activation, call)
      if (waiting !== undefined) await waiting
      let outcome: Outcome
      try {
        outcome = await this.#takeTurn(activation, call, scope)
      } finally {
        activation.lock.release()
      }
      const refusal = outcome.settled && (await untilCancelled(scope, outcome.settled))
      if (refusal === undefined && outcome.failure !== undefined) throw outcome.failure.error
      return refusal ?? outcome.reply!
    } finally {
      this.#release(activation)
    }
  }

  /** A call that holds other keys may be waiting for itself. */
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

  async #takeTurn(activation: Activation, asked: Call, scope: CancelScope): Promise<Outcome> {
    let call = asked
    const needsLookUp = call.isRepeat === true || call.idReceipt !== undefined || call.timer !== undefined
    // An async function can act on the world, so it sees only durable state.
    if (activation.settled !== undefined && (needsLookUp || isAsync(call.kind.functions.get(call.name)!)))
      await untilCancelled(scope, activation.settled)
    if (activation.row === undefined || needsLookUp) {
      const found = await this.#load(activation, call, scope)
      if (!('path' in found)) return { reply: found }
      call = found
    }
    scope.throwIfCancelled()
    const row = activation.row!
    const refusal = refuseNewer(call.kind, call.path, row.version)
    if (refusal !== undefined) {
      // The row may be deleted or restored meanwhile.
      activation.row = activation.settled === undefined ? undefined : row
      return { reply: refusal }
    }
    const turn = (activation.turn = new Turn(scope, call, activation.settled?.then(requireDurable)))
    turn.isDurable?.catch(() => {})
    let changes: Changes | undefined
    let result: Uint8Array | undefined
    let outcome: Outcome
    try {
      const self = new Transaction(call.kind, call.key, row, turn, this.#options.checkTarget)
      let value = turn.run(call.kind.functions.get(call.name)!, self, ...call.args)
      if (isThenable(value)) value = await value
      // A function that blocks past its deadline gives the timer no chance.
      if (now() >= turn.deadline) await pause(1, { scopes: [scope] })
      turn.throwIfCancelled()
      if (turn.waits.length > 0) throw unawaitedCall(call, turn.waits[0]!)
      const changed = Transaction.changesOf(self, call.timer?.name)
      if (call.receipt !== undefined && (changed !== undefined || call.idReceipt !== undefined))
        result = toBytes(checkSize(pack(value, 'result'), `the result of ${call.name}`, 'read it in another call'))
      changes = changed
      outcome = { reply: [value] }
    } catch (error) {
      scope.throwIfCancelled()
      // The caller would take a cancel for this member's end, and repeat the call.
      const isCancel = isAnyCancellationError(error)
      outcome = { failure: { error: isCancel ? new Error(`${call.name} was cancelled`, { cause: error }) : error } }
    } finally {
      turn.hasEnded = true
      if (turn.waits.length > 0) turn.cancel(`${call.name} has ended`)
      turn.close()
      activation.turn = undefined
    }
    if (activation.row !== row) return { reply: STALE }
    return { ...outcome, settled: this.commits.add(activation, changes, receiptsOf(call, result)) }
  }

  /** Reads the row. Returns the call to run, or its reply if it must not run. */
  async #load(activation: Activation, call: Call, scope: CancelScope): Promise<Call | Reply> {
    const { path, receipt, idReceipt, timer } = call
    const known = activation.row
    const knownRev = known?.state === undefined ? undefined : known.rev
    let loaded: StoreResult, ofId: StoreResult | undefined
    try {
      const id = call.isRepeat === true ? receipt!.id : undefined
      // The second load holds the row, so that it is not older than a receipt that was not found.
      const [first, second] = await untilCancelled(
        scope,
        Promise.all([
          idReceipt && id !== undefined ? this.loads.load({ path, id, knownRev }) : undefined,
          this.loads.load({ path, id: idReceipt?.id ?? id, timer: timer?.name, knownRev }),
        ]),
      )
      ;[loaded, ofId] = [second, first]
    } catch (error) {
      scope.throwIfCancelled()
      return storeRefusal(error)
    }
    const row: Row = loaded.rev === knownRev ? known! : rowOf(loaded)
    activation.row = row
    if (loaded.receipt !== undefined && loaded.receipt.byteLength > 0) return [decode(loaded.receipt)]
    if (loaded.receipt !== undefined || ofId?.receipt !== undefined) return SPENT
    if (receipt !== undefined && receipt.expires <= loaded.purged) return expired(receipt, loaded)
    if (timer === undefined) return call
    if (loaded.timer?.id !== timer.id || loaded.timer.due > wallTime()) return SPENT
    const [name, args] = unpack(fromBytes(loaded.timer.body)) as [string, unknown[]]
    if (!call.kind.functions.has(name))
      throw new NotExposed(name, `'${call.kind.name}' has no function '${name}': give it one, or clear the timer`)
    if (row.state !== undefined) return { ...call, name, args }
    // An absent row has no revision, and so could not keep a second member from firing the same send.
    const { kind } = call
    const created = { version: kind.migrations.length, clearsTimers: false, timers: [], sends: [] }
    const state = pack(stateOf(kind, row), 'state')
    const refusal = await untilCancelled(scope, this.commits.add(activation, { ...created, state }, []))
    return refusal ?? (await this.#load(activation, call, scope))
  }

  #release(activation: Activation): void {
    if (--activation.users > 0) return
    this.active.delete(activation.path)
    if (activation.row !== undefined) this.cache.put(activation.path, activation.row)
  }
}

export function rowOf({ rev, version, state }: StoreResult): Row {
  return { rev, version, state: state && fromBytes(state) }
}

/** @param result undefined if the call has failed, or needs no record */
function receiptsOf({ receipt, idReceipt, isRepeat }: Call, result: Uint8Array | undefined): StoredReceipt[] {
  if (receipt === undefined) return []
  // Once a repeat has been answered, even with an error, an earlier attempt that still hangs must not commit.
  if (result === undefined) return isRepeat === true ? [{ ...receipt, result: NO_BYTES }] : []
  if (idReceipt === undefined) return [{ ...receipt, result }]
  return [
    { ...receipt, result: NO_BYTES },
    { ...idReceipt, result },
  ]
}

function expired({ expires }: Receipt, { purged }: StoreResult): Refusal {
  const times = `${new Date(expires).toISOString()}, but the store keeps none up to ${new Date(purged).toISOString()}`
  return { code: 'EXPIRED', purged, message: `the call's receipt expires at ${times}: check the clocks of all hosts` }
}

function requireDurable(refusal: Refusal | undefined): void {
  if (refusal !== undefined) throw new Error(refusal.message)
}

function unawaitedCall({ name }: Call, path: string): InvalidArgument {
  return new InvalidArgument(`${name} returned during its call to ${JSON.stringify(path)}: await it, or use self.send`)
}

function isAsync(fn: object): boolean {
  return Reflect.get(fn, Symbol.toStringTag) === 'AsyncFunction'
}

function isThenable(value: unknown): value is PromiseLike<unknown> {
  return typeof (value as PromiseLike<unknown> | undefined)?.then === 'function'
}
