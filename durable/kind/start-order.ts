// The tickets by which one caller's starts keep their order. The dispatcher's side is workflow/queue/start-sorter.ts.
import type { StartOrder } from './run-requests.ts'

/** A start that was stored this long ago has usually reached its dispatcher, so the next does not wait for it. */
export const RECENT_START_MS = 1_000

let lastTicket = 0

/** Microseconds since 1970, which never repeat in one process. Milliseconds would not order quick starts on two replicas. */
export function nextTicket(now: number): number {
  const precise = performance.timeOrigin + performance.now()
  const ticket = Math.floor(1_000 * (Math.abs(precise - now) < 2 ? precise : now))
  // A fake clock stands still, and the next test's begins earlier.
  lastTicket = ticket <= lastTicket && lastTicket - ticket < 1_000_000 ? lastTicket + 1 : ticket
  return lastTicket
}

export function isStartOrder(sent: unknown): sent is StartOrder {
  return (
    Array.isArray(sent) && Number.isSafeInteger(sent[0]) && (sent[1] === undefined || Number.isSafeInteger(sent[1]))
  )
}
