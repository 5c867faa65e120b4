/** Milliseconds of real time before the first line, and between lines. */
const INTERVAL_MS = 5_000

/** How far a series of runs has come. Times are simulated milliseconds of the current seed. */
export interface Position {
  readonly seedsDone: number
  readonly seeds: number
  readonly now: number
  readonly end: number
}

/** Returns a function that writes a position on stderr, at most every five seconds. A short run writes nothing. */
export function progressWriter(): (position: Position) => void {
  const started = performance.now()
  let last = started
  return ({ seedsDone, seeds, now, end }) => {
    const time = performance.now()
    if (time - last < INTERVAL_MS) return
    last = time
    const simulated = `${(now / 1_000).toFixed(1)} of ${(end / 1_000).toFixed(1)} s simulated`
    console.error(`after ${((time - started) / 1_000).toFixed(0)} s: ${seedsDone} of ${seeds} seeds done, ${simulated}`)
  }
}
