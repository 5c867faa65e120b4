// What follows a failed attempt.
import { backoffMs, jitter } from '../../node/async/backoff.ts'
import { describeCauses, describeError } from '../../node/errors/errors.ts'
import { isError } from '../../node/errors/is-error.ts'
import { placeInProgram } from '../../node/errors/stack-place.ts'
import type { Kind, Retry } from '../entity/kind.ts'
import { countedFailureText, lackedCode, lackedFunctionText, lackedMigrationText } from '../store/lacked-code.ts'
import type { TimerEntry } from '../store/store.ts'
import { PARKED_DUE } from '../store/timer-status.ts'
import type { Work } from './work.ts'

/** The first and the longest delay after a timer or send has failed. @limit Entities, with MAX_TIMER_RETRY_MS */
const TIMER_RETRY_MS = 1_000
const MAX_TIMER_RETRY_MS = 3_600_000
const MAX_ERROR_LENGTH = 500

export interface Failure {
  /**
   * - `ERROR`: the function has thrown or timed out, or its changes cannot be stored.
   * - `INTERRUPTED`: the replica ended or fell silent during the attempt.
   * - `LACKED_CODE`: no replica has the function, or a migration of the row. It uses no attempt.
   */
  readonly code: 'ERROR' | 'INTERRUPTED' | 'LACKED_CODE'
  readonly text: string
  /** The file and line at which it was thrown. */
  readonly place?: string | undefined
}

export function thrownFailure(error: unknown): Failure {
  const place = isError(error) ? placeInProgram(error.stack) : undefined
  return { code: 'ERROR', text: describeError(error) + describeCauses(error), place }
}

export function lackedFunction({ kind, functionName }: Work): Failure {
  return { code: 'LACKED_CODE', text: lackedFunctionText(kind, functionName) }
}

/** @param version the row's */
export function lackedMigration({ migrations }: Kind, path: string, version: number): Failure {
  return { code: 'LACKED_CODE', text: lackedMigrationText(path, version, migrations.length) }
}

/** The failures that count against `attempts`. Waiting for the right code must not use them up. */
export function failuresOf(timer: TimerEntry): number {
  return lackedCode(timer) ? 0 : timer.attempts
}

/** The timer as it is stored after a failure. After the last attempt it is parked, or due at once for its `otherwise`. */
export function afterFailure(timer: TimerEntry, retry: Retry, failure: Failure, now: number): TimerEntry {
  const isCounted = failure.code !== 'LACKED_CODE'
  const text = failure.text.replaceAll('\0', '')
  const error = (isCounted ? countedFailureText(text) : text).slice(0, MAX_ERROR_LENGTH).toWellFormed()
  // While the code is lacking, `attempts` only makes the delay grow.
  const attempts = (isCounted ? failuresOf(timer) : timer.attempts) + 1
  const failed = { ...timer, attempts, error }
  if (failuresOf(failed) >= retry.attempts && retry.otherwise === undefined) return { ...failed, due: PARKED_DUE }
  // A failure beyond the last attempt is one of changing to `otherwise`, and gets a delay like any other.
  if (failuresOf(failed) === retry.attempts) return { ...failed, due: now }
  const ms = backoffMs(attempts - 1, TIMER_RETRY_MS, MAX_TIMER_RETRY_MS)
  // One timer's crash interrupts all that run beside it. Random delays keep them apart the next time.
  const delayMs = failure.code === 'INTERRUPTED' ? Math.min(MAX_TIMER_RETRY_MS, Math.ceil(jitter(ms))) : ms
  return { ...failed, due: now + delayMs }
}
