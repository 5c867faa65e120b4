// What follows a failed attempt.
import { areaLog } from '../../node/actor/log.ts'
import { backoffMs, jitter } from '../../node/async/backoff.ts'
import { type Cancelled, describeCauses, describeError } from '../../node/errors/errors.ts'
import { withoutHiddenValues } from '../../node/errors/hidden-values.ts'
import { isError } from '../../node/errors/is-error.ts'
import { placeInProgram } from '../../node/errors/stack-place.ts'
import { showGiven } from '../../node/input/read-options.ts'
import { isClockFaked } from '../../node/scopes/clock.ts'
import type { Kind } from '../kind/kind.ts'
import { MAX_DELAY_MS, type Refusal } from '../kind/protocol.ts'
import {
  countedFailureText,
  lackedArgumentsText,
  lackedCode,
  lackedFunctionText,
  lackedMigrationText,
} from '../store/lacked-code.ts'
import { StoreFailed, type TimerEntry } from '../store/store.ts'
import { asGivenUp, isGivenUp, PARKED_DUE } from '../store/timer-status.ts'
import { kindOf, retryOf, type Work } from './work.ts'

/** The first and the longest default delay after a timer or send has failed. @limit Option, with MAX_TIMER_RETRY_MS */
const TIMER_RETRY_MS = 1_000
const MAX_TIMER_RETRY_MS = 3_600_000
const MAX_ERROR_LENGTH = 500

export interface Failure {
  /**
   * - `ERROR`: the function has thrown or timed out.
   * - `REFUSED`: the store has not taken its changes.
   * - `INTERRUPTED`: the replica ended or fell silent during the attempt.
   * - `LACKED_CODE`: no replica has the function, or a migration. It uses no attempt.
   */
  readonly code: 'ERROR' | 'REFUSED' | 'INTERRUPTED' | 'LACKED_CODE'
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
export function findLackedCode(work: Work): Failure | undefined {
  const { functions, migrations } = kindOf(work)
  const { kind, functionName, version } = work
  if (!functions.has(functionName)) return { code: 'LACKED_CODE', text: lackedFunctionText(kind, functionName) }
  if (version <= migrations.length) return undefined
  return { code: 'LACKED_CODE', text: lackedArgumentsText(functionName, version, migrations.length) }
}

/** @param version the row's */
export function lackedMigration({ migrations }: Kind, path: string, version: number): Failure {
  return { code: 'LACKED_CODE', text: lackedMigrationText(path, version, migrations.length) }
}

/** The failures that count against `attempts`. Waiting for the right code must not use them up. */
export function failuresOf(timer: TimerEntry): number {
  return lackedCode(timer) ? 0 : timer.attempts
}

/** Whether a timer's function gets no further attempt. */
export function isSpent(work: Work, timer: TimerEntry): boolean {
  return isGivenUp(timer) || failuresOf(timer) >= retryOf(work).attempts
}

/** The timer as it is stored after a failure. After the last attempt it is parked, or due at once for its `otherwise`. */
export function afterFailure(work: Work, timer: TimerEntry, failure: Failure, now: number): TimerEntry {
  const { otherwise } = retryOf(work)
  const error = storedText(failure)
  // While the code is lacking, `attempts` only makes the delay grow.
  if (failure.code === 'LACKED_CODE') return delayed({ ...timer, attempts: timer.attempts + 1, error }, now)
  const failed = { ...timer, attempts: failuresOf(timer) + 1, error }
  // A failure beyond the last attempt is one of changing to `otherwise`.
  if (isSpent(work, timer) && otherwise !== undefined) return delayed(asGivenUp(failed), now)
  const delayMs = isSpent(work, failed) ? false : chosenDelay(work, failure, failed.attempts)
  if (delayMs === undefined) return delayed(failed, now)
  if (delayMs !== false) return { ...failed, due: now + Math.max(0, Math.ceil(delayMs)) }
  if (otherwise === undefined) return { ...failed, due: PARKED_DUE }
  return { ...(isSpent(work, failed) ? failed : asGivenUp(failed)), due: now }
}

function storedText({ code, text }: Failure): string {
  const shown = withoutHiddenValues(text).replaceAll('\0', '')
  return (code === 'LACKED_CODE' ? shown : countedFailureText(shown)).slice(0, MAX_ERROR_LENGTH).toWellFormed()
}

/** Random delays keep work apart that has failed together. A test with a fake clock needs to know them. */
function delayed(timer: TimerEntry, now: number): TimerEntry {
  const ms = backoffMs(timer.attempts - 1, TIMER_RETRY_MS, MAX_TIMER_RETRY_MS)
  return { ...timer, due: now + (isClockFaked() ? ms : Math.min(MAX_TIMER_RETRY_MS, Math.ceil(jitter(ms)))) }
}

/** Asks the function's `delayMs`. A fault in that must not lose the work, so it then gets the default. */
function chosenDelay(work: Work, { thrown, text }: Failure, attempt: number): number | false | undefined {
  const { delayMs } = retryOf(work)
  if (typeof delayMs !== 'function') return delayMs
  const warn = (fault: string): undefined => {
    areaLog('store').warn(
      `the default delay applies, because retries.${work.functionName}.delayMs of '${work.kind}' ${fault}`,
    )
  }
  try {
    const chosen: unknown = delayMs(thrown === undefined ? new Error(text) : thrown.error, attempt) ?? undefined
    if (chosen === undefined || chosen === false) return chosen
    if (typeof chosen === 'number' && chosen <= MAX_DELAY_MS) return chosen
    return warn(`has returned ${showGiven(chosen)}: return milliseconds, undefined or false`)
  } catch (error) {
    return warn(`has thrown ${describeError(error)}`)
  }
}
