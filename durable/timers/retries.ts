// What follows a failed attempt.
import { backoffMs, jitter } from '../../node/async/backoff.ts'
import type { Retry } from '../entity/kind.ts'
import type { TimerEntry } from '../store/store.ts'
import { PARKED_DUE } from '../store/timer-status.ts'

/** The first and the longest delay after a timer or send has failed. @limit Entities, with MAX_TIMER_RETRY_MS */
const TIMER_RETRY_MS = 1_000
const MAX_TIMER_RETRY_MS = 3_600_000
const MAX_ERROR_LENGTH = 500

/** Release 0.3.0 stores these texts too. A function's own error begins with its name. */
const LACKED_CODE = /^the state of "|^NotExposed: '[\w.-]+' has no function '/

export interface Failure {
  readonly text: string
  /** The file and line at which it was thrown. */
  readonly place?: string | undefined
  /** Whether the replica ended or fell silent during the attempt. */
  readonly wasInterrupted?: boolean
}

/** Whether the timer did not run last time, because a replica lacked its function or a migration. */
export function lackedCode({ error = '' }: { readonly error?: string }): boolean {
  return LACKED_CODE.test(error)
}

export function describeMissingFunction(kind: string, name: string): string {
  return `NotExposed: '${kind}' has no function '${name}': give it one, or clear the timer`
}

/** The failures that count against `attempts`. Waiting for the right code must not use them up. */
export function failuresOf(timer: TimerEntry): number {
  return lackedCode(timer) ? 0 : timer.attempts
}

/** The timer as it is stored after a failure. After the last attempt it is parked, or due at once for its `otherwise`. */
export function afterFailure(timer: TimerEntry, retry: Retry, failure: Failure, now: number): TimerEntry {
  const error = failure.text.slice(0, MAX_ERROR_LENGTH).replaceAll('\0', '').toWellFormed()
  const attempts = (lackedCode({ error }) ? timer.attempts : failuresOf(timer)) + 1
  const failed = { ...timer, attempts, error }
  if (failuresOf(failed) >= retry.attempts && retry.otherwise === undefined) return { ...failed, due: PARKED_DUE }
  // A failure beyond the last attempt is one of changing to `otherwise`, and gets a delay like any other.
  if (failuresOf(failed) === retry.attempts) return { ...failed, due: now }
  const ms = backoffMs(attempts - 1, TIMER_RETRY_MS, MAX_TIMER_RETRY_MS)
  // One timer's crash interrupts all that run beside it. Random delays keep them apart the next time.
  const delayMs = failure.wasInterrupted === true ? Math.min(MAX_TIMER_RETRY_MS, Math.ceil(jitter(ms))) : ms
  return { ...failed, due: now + delayMs }
}
