import { areaLog } from '../../node/actor/log.ts'
import { MAX_TIMEOUT_MS } from '../../node/scopes/timeouts.ts'

/**
 * Milliseconds that a root waits for calls it still serves, and for its own sockets, before it goes on without them.
 */
export const STOP_TIMEOUT_MS = 1_000

/** The last one that was started is stopped first; each within a bound, so that nothing outlives its block. */
export async function stopAll(stops: (() => unknown)[]): Promise<void> {
  for (const stop of stops.splice(0).reverse()) {
    try {
      await atMost(STOP_TIMEOUT_MS, stop())
    } catch (error) {
      areaLog('nursery').warn('while the actor stopped', error)
    }
  }
}

/** Waits for work, and no longer than so many milliseconds; the work goes on. */
export async function atMost(ms: number, work: unknown): Promise<void> {
  const over = Promise.withResolvers<void>()
  const timer = setTimeout(over.resolve, Math.min(ms, MAX_TIMEOUT_MS))
  try {
    await Promise.race([work, over.promise])
  } finally {
    clearTimeout(timer)
  }
}
