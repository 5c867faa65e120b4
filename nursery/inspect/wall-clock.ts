/**
 * Returns a converter from `performance.now()` values to milliseconds since the epoch. Two converters may differ by a
 * millisecond.
 */
export function wallClock(): (at: number) => number {
  const offset = Date.now() - performance.now()
  return (at) => Math.round(at + offset)
}
