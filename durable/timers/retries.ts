// What follows a failed attempt.
import { areaLog } from '../../node/actor/log.ts'
import { type Cancelled, describeCauses, describeError } from '../../node/errors/errors.ts'
import { withoutHiddenValues } from '../../node/errors/hidden-values.ts'
import { isError } from '../../node/errors/is-error.ts'
import { placeInProgram } from '../../node/errors/stack-place.ts'
import type { Kind } from '../kind/kind.ts'
import type { Refusal } from '../kind/protocol.ts'
import { missingArgumentsText, missingFunctionText, missingMigrationText } from '../store/missing-code.ts'
import { StoreFailed, type TimerEntry } from '../store/store.ts'
import { countedFailureText, readTimer, withStatus } from '../store/timer-status.ts'
import { defaultDelayMs, retryDelayMs } from './retry-delay.ts'
import { kindOf, retryOf, type Work } from './work.ts'

const MAX_ERROR_LENGTH = 500

export interface Failure {
  /**
   * - `ERROR`: the function has thrown or timed out.
   * - `REFUSED`: the store has not taken its changes.
   * - `INTERRUPTED`: the replica ended or fell silent during the attempt.
   * - `MISSING_CODE`: no replica has the function, or a migration. It uses no attempt.
   * - `CHANGED_CALL`: a nested call would commit again with other arguments. It parks the timer, also with an `otherwise`.
   */
  readonly code: 'ERROR' | 'REFUSED' | 'INTERRUPTED' | 'MISSING_CODE' | 'CHANGED_CALL'
  readonly text: string
  /** What the function has thrown, if anything. */
  readonly thrown?: { readonly error: unknown }
  /** The file and line at which it was thrown. */
  readonly place?: string | undefined
  /** Whether an outage of the store would explain it. */
  readonly mayBeOutage?: boolean
}

export const CHANGED_ELSEWHERE: Failure = {
  code: 'REFUSED',
  text: 'it could not commit, because its entity was changed elsewhere while it ran',
}

export const ABANDONED_CLAIM: Failure = {
  code: 'INTERRUPTED',
  text: 'its replica ended or fell silent during the attempt, which this function may have caused',
}

export function thrownFailure(error: unknown): Failure {
  const place = isError(error) ? placeInProgram(error.stack) : undefined
  const text = describeError(error) + describeCauses(error)
  return { code: 'ERROR', text, thrown: { error }, place, mayBeOutage: error instanceof StoreFailed }
}

/** The function may have been waiting for a nested call, and that for the store. */
export function timeoutFailure(error: unknown): Failure {
  return { code: 'ERROR', text: describeError(error), thrown: { error }, mayBeOutage: true }
}

export function storeFailure({ message }: Refusal): Failure {
  return { code: 'REFUSED', text: message, mayBeOutage: true }
}

export function crashFailure(replica: string, { why }: Cancelled): Failure {
  return { code: 'INTERRUPTED', text: `${replica} stopped during the attempt (${why})` }
}

/** Why this replica's code cannot run a timer, as far as that shows without its key's row. */
export function findMissingCode(work: Work): Failure | undefined {
  const { functions, migrations } = kindOf(work)
  const { kind, functionName, version } = work
  if (!functions.has(functionName)) return { code: 'MISSING_CODE', text: missingFunctionText(kind, functionName) }
  if (version <= migrations.length) return undefined
  return { code: 'MISSING_CODE', text: missingArgumentsText(functionName, version, migrations.length) }
}

/** @param version the row's version */
export function missingMigration({ migrations }: Kind, path: string, version: number): Failure {
  return { code: 'MISSING_CODE', text: missingMigrationText(path, version, migrations.length) }
}

/** The failures that count against `attempts`. Waiting for the right code must not use them up. */
export function failuresOf(timer: TimerEntry): number {
  return readTimer(timer).type === 'lacksCode' ? 0 : timer.attempts
}

/** Whether a timer's function gets no further attempt. */
export function isOutOfAttempts(work: Work, timer: TimerEntry): boolean {
  return readTimer(timer).type === 'givenUp' || failuresOf(timer) >= retryOf(work).attempts
}

/** The timer as it is stored after a failure. After the last attempt it is parked, or due at once for its `otherwise`. */
export function afterFailure(work: Work, timer: TimerEntry, failure: Failure, now: number): TimerEntry {
  // While the code is lacking, `attempts` only makes the delay grow.
  const attempts = (failure.code === 'MISSING_CODE' ? timer.attempts : failuresOf(timer)) + 1
  const lastError = storedText(failure)
  const next = (type: 'due' | 'lacksCode' | 'givenUp', delayMs: number): TimerEntry =>
    withStatus({ ...timer, attempts }, { type, at: now + delayMs, lastError })
  if (failure.code === 'MISSING_CODE') return next('lacksCode', defaultDelayMs(attempts))
  const parked = withStatus({ ...timer, attempts }, { type: 'parked', lastError })
  if (failure.code === 'CHANGED_CALL') return parked

  const retry = retryOf(work)
  // After the last attempt, only the change to the function `otherwise` can have failed.
  if (isOutOfAttempts(work, timer) && retry.otherwise !== undefined) return next('givenUp', defaultDelayMs(attempts))
  const wasLast = attempts >= retry.attempts
  const delayMs = wasLast ? false : delayAfter(work, failure, attempts)
  if (delayMs !== false) return next('due', delayMs)
  if (retry.otherwise === undefined) return parked
  return next(wasLast ? 'due' : 'givenUp', 0)
}

function storedText({ code, text }: Failure): string {
  const shown = withoutHiddenValues(text).replaceAll('\0', '')
  return (code === 'MISSING_CODE' ? shown : countedFailureText(shown)).slice(0, MAX_ERROR_LENGTH).toWellFormed()
}

function delayAfter(work: Work, { thrown, text }: Failure, failures: number): number | false {
  const error = thrown === undefined ? new Error(text) : thrown.error
  const option = `retries.${work.functionName}.delayMs of '${work.kind}'`
  return retryDelayMs(retryOf(work).delayMs, error, failures, (fault) =>
    areaLog('store').warn(`the default delay applies, because ${option} ${fault}`),
  )
}
