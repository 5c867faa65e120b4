// Tells an outage of the store from other errors. Pages use this too, so it imports nothing from Node.
import { pause } from '../../node/async/wait-at-most.ts'
import type { CancelScope } from '../../node/scopes/cancel-scope.ts'
import { startRealTimer } from '../../node/scopes/clock.ts'

/** The pause before a request that has met an outage is made again. */
export const OUTAGE_PAUSE_MS = 1_000
/** A store that hangs shows as a timeout, or as a replica that has given its keys up. */
const OUTAGE_CODES: ReadonlySet<unknown> = new Set(['STORE_FAILED', 'DEADLINE_EXCEEDED', 'ACTOR_DIED'])
/** Each nested call wraps an error once. */
const MAX_CAUSES = 40

/** Whether an outage would explain an error or one of its causes. */
export function mayBeOutage(error: unknown, causesLeft: number = MAX_CAUSES): boolean {
  if (typeof error !== 'object' || error === null || causesLeft === 0) return false
  const { code, cause } = error as { code?: unknown; cause?: unknown }
  return OUTAGE_CODES.has(code) || mayBeOutage(cause, causesLeft - 1)
}

/** Yields the items of a stream, and opens it again after an outage, until the scope is cancelled. Replicas log the outage. */
export async function* throughOutages<T>(scope: CancelScope, open: () => AsyncIterable<T>): AsyncGenerator<T, void> {
  for (;;) {
    try {
      return yield* open()
    } catch (error) {
      if (scope.cancelled || !mayBeOutage(error)) throw error
    }
    await pause(OUTAGE_PAUSE_MS, { timer: startRealTimer, scopes: [scope] })
  }
}
