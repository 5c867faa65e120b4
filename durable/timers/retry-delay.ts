// The delay between two attempts of a timer, a send or a step.
import { backoffMs, jitter } from '../../node/async/backoff.ts'
import { describeError } from '../../node/errors/errors.ts'
import { showGiven } from '../../node/input/read-options.ts'
import { toMs } from '../../node/scopes/times.ts'
import { isClockFaked } from '../../node/scopes/clock.ts'
import type { Retry } from '../kind/kind.ts'
import { MAX_DELAY_MS } from '../kind/protocol.ts'

/** The first and the longest default delay. @limit Option, with MAX_RETRY_DELAY_MS */
const FIRST_RETRY_DELAY_MS = 1_000
const MAX_RETRY_DELAY_MS = 3_600_000

/**
 * Returns the milliseconds until the next attempt, or false if the option `delayMs` gives up. A fault in that option must
 * neither lose the work nor hide its error, so the default then applies.
 *
 * @param failures counts from 1
 * @param onFault gets the rest of a sentence that begins with the option
 */
export function retryDelayMs(
  delayMs: Retry['delayMs'],
  error: unknown,
  failures: number,
  onFault: (fault: string) => void,
): number | false {
  try {
    const chosen: unknown =
      toMs(typeof delayMs === 'function' ? delayMs(error, failures) : delayMs, 'delayMs') ?? undefined
    if (chosen === false) return false
    if (typeof chosen === 'number' && chosen <= MAX_DELAY_MS) return Math.max(0, Math.ceil(chosen))
    if (chosen !== undefined) onFault(`has returned ${showGiven(chosen)}: return milliseconds, undefined or false`)
  } catch (fault) {
    onFault(`has thrown ${describeError(fault)}`)
  }
  return defaultDelayMs(failures)
}

/** Doubles with each failure. It varies, to keep work apart that has failed together, except under a test's fake clock. */
export function defaultDelayMs(failures: number): number {
  const ms = backoffMs(failures - 1, FIRST_RETRY_DELAY_MS, MAX_RETRY_DELAY_MS)
  return isClockFaked() ? ms : Math.min(MAX_RETRY_DELAY_MS, Math.ceil(jitter(ms)))
}
