// Runs a function in an application's transaction, unless an earlier attempt of its step has committed a result.
// docs/internals/transactions.md explains why two attempts cannot both write.
import { areaLog } from '../../../node/actor/log.ts'
import { Cancelled, describeError, InvalidArgument } from '../../../node/errors/errors.ts'
import type { CancelScope } from '../../../node/scopes/cancel-scope.ts'
import { currentRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import { decode } from '../../../rpc/codec/codec.ts'
import { fromBytes, toBytes } from '../../store/format.ts'
import { ONCE_NAME } from '../../store/inbox.ts'
import { packCall, unpackCall } from '../../store/stored-call.ts'
import { encodeValue } from '../format/journal.ts'
import { decodeRun } from '../format/local-calls.ts'
import type { Extra } from '../format/result-copier.ts'
import { driverOf, isDrivenBy, type Run } from '../format/run.ts'
import { encodeOutcome, restoreExtras } from '../format/step-result.ts'
import { type RunSql, sqlRunnerOf } from '../../sql/clients.ts'
import { bindFunction } from '../../sql/store-function.ts'
import { placeOf } from '../../sql/store-place.ts'
import { type OnceHost, onceHost } from './once-host.ts'

const SAVEPOINT = 'savepoint greenroom_once'

/** The attempt that calls `once`. */
export interface OnceAttempt {
  readonly name: string
  readonly id: string
  readonly path: string
  /** The run's row when the attempt began. */
  readonly run: Run
  /** Cancelled at the attempt's end. */
  readonly scope: CancelScope
}

export interface OnceOutcome {
  readonly value: unknown
  /** Whether the value was stored already, so that the function has not run. */
  readonly wasStored: boolean
  readonly transactionId: string
}

type OnceSql = (action: 'claim' | 'store' | 'release', ...result: Uint8Array[]) => Promise<string>

/**
 * Returns undefined, and runs nothing, if the transaction `earlier` is still open. The claim would wait for it for ever.
 * @param earlier the id of the transaction in which this attempt has last called `once`
 */
export async function runOnce(
  attempt: OnceAttempt,
  transaction: unknown,
  fn: () => unknown,
  earlier: string | undefined,
): Promise<OnceOutcome | undefined> {
  const run = sqlRunnerOf(transaction)
  const { onceSql, transactionId } = await bindOnceSql(attempt, run)
  if (earlier !== undefined && earlier !== transactionId && (await isOpen(run, earlier))) return undefined
  const [verdict, base64] = (await onceSql('claim')).split(' ')
  const bytes = base64 ? Buffer.from(base64, 'base64') : undefined
  if (verdict === 'found')
    return { value: valueOf(attempt, storedResult(attempt, bytes)), wasStored: true, transactionId }

  await run(SAVEPOINT)
  try {
    await checkStillAssigned(attempt, bytes)
    const result = encodeResult(attempt, await fn())
    await onceSql('store', result)
    await run(`release ${SAVEPOINT}`)
    return { value: valueOf(attempt, result), wasStored: false, transactionId }
  } catch (error) {
    await undo(run, onceSql)
    throw error
  }
}

/** Whether the store has the result of an attempt's `once`. It waits through an outage. */
export async function isCommitted({ scope, path, id }: OnceAttempt): Promise<boolean> {
  const { calls } = hostOf(scope)
  return (await calls.retrying(scope, async () => await calls.loadTimer({ path, name: ONCE_NAME + id }))) !== undefined
}

async function isOpen(run: RunSql, transactionId: string): Promise<boolean> {
  const [status] = await run(`select pg_xact_status('${transactionId}') as answer`)
  return status === 'in progress'
}

async function bindOnceSql(
  { scope, path, id }: OnceAttempt,
  run: RunSql,
): Promise<{ onceSql: OnceSql; transactionId: string }> {
  scope.throwIfCancelled()
  const { store, schema } = hostOf(scope)
  const once = await bindFunction(run, placeOf(store, schema), 'once')
  const onceSql: OnceSql = async (name, ...args) =>
    await once(name, path, id, toBytes(packCall({ name: '$page', args, version: 0 })))
  return { onceSql, transactionId: once.transactionId }
}

/**
 * Throws if the run has gone on without this attempt. The claim cannot show that: it also succeeds after a later attempt has
 * ended the step, which deletes the stored result.
 * @param state the run's row, if the transaction could read it after the claim
 */
async function checkStillAssigned({ scope, path, run }: OnceAttempt, state: Uint8Array | undefined): Promise<void> {
  const stored = state === undefined ? await hostOf(scope).calls.load(path) : decodeRun(state)
  scope.throwIfCancelled()
  if (stored.id !== run.id || stored.wokenAt !== run.wokenAt || !isDrivenBy(stored, driverOf(run)!))
    throw supersededError()
}

/** Takes back the function's writes and the claim, in case the caller catches the error and commits. */
async function undo(run: RunSql, onceSql: OnceSql): Promise<void> {
  try {
    await run(`rollback to ${SAVEPOINT}`)
    await run(`release ${SAVEPOINT}`)
    await onceSql('release')
  } catch (error) {
    // The transaction has ended or cannot commit, and the first error says why.
    areaLog('store').debug(`once could not roll back: ${describeError(error)}`)
  }
}

function encodeResult({ name }: OnceAttempt, value: unknown): Uint8Array {
  return encodeOutcome({ value }, (stored) =>
    encodeValue(stored, `the result of once in the step '${name}'`, 'flatten'),
  )
}

/** @param page undefined if the result was deleted just after the claim had found it */
function storedResult({ name }: OnceAttempt, page: Uint8Array | undefined): Uint8Array {
  if (page === undefined) throw supersededError()
  const [result] = unpackCall(fromBytes(page)).args
  if (result !== undefined) return result as Uint8Array
  throw new InvalidArgument(
    `a transaction of the step '${name}' has committed before its once had ended, so its writes may be incomplete: await once before the commit`,
  )
}

function valueOf({ name }: OnceAttempt, result: Uint8Array): unknown {
  const { value, extras = [] } = decode(result) as { value: unknown; extras?: Extra[] }
  restoreExtras(extras, name, value)
  return value
}

function hostOf(scope: CancelScope): OnceHost {
  return onceHost.of(scope.run(currentRuntime))!
}

function supersededError(): Cancelled {
  return new Cancelled('its workflow', 'the run has gone on without this attempt')
}
