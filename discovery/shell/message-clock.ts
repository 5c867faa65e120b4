import { historyWriters } from '../../node/history/history-writer.ts'

/** Adds the history's logical clock to an encoded message, if this actor keeps a history. */
export function withClock(message: unknown): unknown {
  const clock = historyWriters.current?.clock.next()
  return clock === undefined ? message : { ...(message as object), clock }
}

/** Advances the history's logical clock past that of a received message. */
export function observeClock(message: unknown): void {
  historyWriters.current?.clock.observe((message as { clock?: unknown } | null | undefined)?.clock)
}
