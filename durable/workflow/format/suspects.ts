// Finds the run that crashes its replica. All runs of that replica are lost with it, so they are tried again one at a time.
import { Semaphore } from '../../../node/async/semaphore.ts'
import type { CancelScope } from '../../../node/scopes/cancel-scope.ts'
import { startRealTimer } from '../../../node/scopes/clock.ts'
import type { Run } from './run.ts'

/**
 * A run that has lost this many replicas without progress is tried alone, and at STUCK_AFTER_CRASHES it is stuck.
 * @limit Internal, with STUCK_AFTER_CRASHES
 */
// A single loss is usually the machine's, and its runs must go on together.
const SUSPECT_AFTER_CRASHES = 2
export const STUCK_AFTER_CRASHES = 5
/** A suspect keeps the others waiting for at most this long, and ten times as long after each further crash. @limit Internal */
const SUSPECT_TURN_MS = 30_000

export function isSuspect({ crashes }: Run): boolean {
  return crashes >= SUSPECT_AFTER_CRASHES
}

/** Lets the suspected runs of one replica go on one at a time. */
export class Suspects {
  readonly #turn = new Semaphore(1, Infinity, Error)

  /** Waits for a run's turn, and returns the function that ends it. @throws Cancelled */
  async takeTurn({ crashes }: Run, scope: CancelScope): Promise<() => void> {
    await this.#turn.acquire(scope)
    let hasEnded = false
    const end = (): void => {
      clearTimeout(timer)
      if (!hasEnded) this.#turn.release()
      hasEnded = true
    }
    const furtherCrashes = Math.min(crashes, STUCK_AFTER_CRASHES - 1) - SUSPECT_AFTER_CRASHES
    const timer = startRealTimer(SUSPECT_TURN_MS * 10 ** furtherCrashes, end).unref()
    return end
  }
}
