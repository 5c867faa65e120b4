import { areaLog } from '../../node/actor/log.ts'
import { logLostError } from '../../node/actor/lost-errors.ts'
import { InvalidArgument } from '../../node/errors/errors.ts'
import type { CancelScope } from '../../node/scopes/cancel-scope.ts'
import { isAnyCancellationError, isCancellationError } from '../../node/scopes/cancellation-errors.ts'
import { now, startTimer, stopTimer } from '../../node/scopes/clock.ts'
import { inContextCopy } from '../../node/scopes/saved-context.ts'
import type { Refusal, Reply } from '../kind/protocol.ts'
import { pack, toBytes } from '../store/format.ts'
import type { Activation } from './batches.ts'
import type { Row } from './cache.ts'
import type { Call } from './call.ts'
import { storesResult } from './receipts.ts'
import { type Changes, checkSize, Transaction, type TransactionContext } from './transaction.ts'
import { Invocation } from './invocation.ts'

/**
 * How long a function that ignores its cancel keeps its key, in a timer and in a call. The function is then abandoned.
 * @limit Internal, with ABANDON_CALL_MS
 */
const ABANDON_TIMER_MS = 1_000
const ABANDON_CALL_MS = 30_000
/** A stopping actor abandons a timer's function sooner, to have time left to record the attempt. */
export const ABANDON_AT_STOP_MS = 400

/** Runs a call's function on the loaded row, and records what it returned and changed. It writes nothing. */
export class FunctionRun {
  readonly call: Call
  /** The row that the function sees. */
  readonly row: Row
  /** Set if the function has succeeded, or if a nested call was refused. */
  reply: Reply | undefined
  /** Set if the function has failed. */
  failure: { readonly error: unknown } | undefined
  changes: Changes | undefined
  /** The encoded result, if a receipt must hold it. */
  result: Uint8Array | undefined
  readonly #activation: Activation
  readonly #scope: CancelScope
  readonly #invocation: Invocation
  #self: Transaction | undefined

  /** Opens the function's scope, which {@link end} closes. */
  constructor(activation: Activation, call: Call, scope: CancelScope) {
    this.call = call
    this.row = activation.row!
    this.#activation = activation
    this.#scope = scope
    this.#invocation = new Invocation(scope, call, activation.settled?.then(requireDurable))
    activation.invocation = this.#invocation
    // The function may never await this promise. The refusal also reaches this call through its own commit.
    this.#invocation.isDurable?.catch(() => {})
  }

  get isPastDeadline(): boolean {
    return now() >= this.#invocation.deadline
  }

  /** Calls the function. Returns its value, which may be a promise. */
  start(context: TransactionContext): unknown {
    const { kind, name, args } = this.call
    const self = new Transaction(this.call, this.row, this.#invocation, context)
    this.#self = self
    // Each function gets its own async context, because one loop runs a key's sends for many different requests.
    return inContextCopy(() => this.#invocation.run(kind.functions.get(name)!, self, ...args))
  }

  /** Waits for an async function. If the function ignores a cancel, the wait ends after a grace period, to free the key. */
  async untilReturned(returned: PromiseLike<unknown>): Promise<unknown> {
    const { promise, resolve, reject } = Promise.withResolvers<unknown>()
    const scope = this.#scope
    let timer: ReturnType<typeof startTimer> | undefined
    const unlink = scope.onCancel((reason) => {
      timer = startTimer(this.#abandonMs(), () => {
        scope.run(warnOfAbandoning, this.call)
        reject(reason)
      })
      // The timer must not keep a stopped actor's process alive.
      if ('unref' in timer) timer.unref()
    })
    this.#invocation.onChangedCall = (message) => {
      this.reply = { code: 'CHANGED_CALL', message }
      reject(new InvalidArgument(message))
    }
    returned.then(resolve, (error: unknown) => {
      this.#invocation.raiseRefusal()
      reject(error)
    })
    try {
      return await promise
    } finally {
      unlink()
      stopTimer(timer)
    }
  }

  /** Records the value and the changes. Throws instead after a cancel, or if they cannot be stored. */
  succeed(value: unknown): void {
    const { call } = this
    const invocation = this.#invocation
    invocation.throwIfCancelled()
    if (invocation.waits.length > 0) throw unawaitedCall(call, invocation.waits[0]!)
    const changes = this.#self!.finish()
    if (storesResult(call, changes !== undefined)) this.result = encodeResult(call, value)
    this.changes = changes
    this.reply = [value]
  }

  /** Records an error as the call's outcome. @throws Cancelled if the call itself is cancelled */
  fail(error: unknown): void {
    const isCancel = isAnyCancellationError(error) || isCancellationError(error, this.#scope.reason)
    // The caller gets only the cancel. A timer's failure is reported with its attempt.
    if (this.#scope.cancelled && !isCancel && this.call.timer === undefined)
      logLostError(`${this.call.kind.name}#${this.call.name} has failed after its cancel`, error, this.#scope)
    this.#scope.throwIfCancelled()
    // The caller would take a cancel for this replica's end, and repeat the call.
    this.failure = { error: isCancel ? new Error(`${this.call.name} was cancelled`, { cause: error }) : error }
  }

  /** Closes the function's `self`, and cancels the nested calls that it has left running. */
  end(): void {
    const invocation = this.#invocation
    invocation.hasEnded = true
    if (invocation.waits.length > 0) invocation.cancel(`${this.call.name} has ended`)
    invocation.end()
    this.#activation.invocation = undefined
    if (invocation.skipped.length > 0 && this.call.timer !== undefined) warnOfSkipped(this.call, invocation.skipped)
  }

  #abandonMs(): number {
    if (this.call.timer === undefined) return ABANDON_CALL_MS
    return this.#scope.top.cancelled ? ABANDON_AT_STOP_MS : ABANDON_TIMER_MS
  }
}

function warnOfSkipped({ name, kind, key }: Call, functionIds: readonly string[]): void {
  const calls = Array.from(Map.groupBy(functionIds, String), ([id, { length }]) =>
    length === 1 ? id : `${id} (${length} times)`,
  )
  areaLog('store').warn(
    `${name} of ${kind.name} ${JSON.stringify(key)} has repeated calls of an earlier attempt, which gave their first results and did not run again: ` +
      `${calls.join(', ')}. To run such a call in each attempt, use with({ fresh: true })`,
  )
}

function warnOfAbandoning({ name, kind, key }: Call): void {
  areaLog('store').warn(
    `${name} of ${kind.name} ${JSON.stringify(key)} has ignored its cancel, and may still be running, but cannot commit: pass currentSignal() to what it waits for`,
  )
}

function encodeResult({ name }: Call, value: unknown): Uint8Array {
  return toBytes(checkSize(pack(value, 'result'), `the result of ${name}`, 'read it in another call'))
}

function requireDurable(refusal: Refusal | undefined): void {
  if (refusal !== undefined) throw new Error(refusal.message)
}

function unawaitedCall({ name }: Call, path: string): InvalidArgument {
  return new InvalidArgument(`${name} returned during its call to ${JSON.stringify(path)}: await it, or use self.send`)
}
