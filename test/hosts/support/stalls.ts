import { monotonic } from './monotonic.ts'

/** Sampling interval. */
const LOOK_MS = 20
/** How long stalls are kept. It must exceed every bound that discounts them. */
const KEPT_MS = 30_000

/** A period in which a process did not run, in milliseconds on the machine's monotonic clock. */
export interface Stall {
  readonly from: number
  readonly until: number
}

/** Records when this process was paused or starved of CPU. */
export class Stalls {
  readonly #spans: Stall[] = []
  #due = monotonic() + LOOK_MS
  #used = usedMs()
  readonly #timer = setInterval(() => this.#look(), LOOK_MS)

  spans(): readonly Stall[] {
    this.#look()
    return this.#spans
  }

  close(): void {
    clearInterval(this.#timer)
  }

  #look(): void {
    const [now, used] = [monotonic(), usedMs()]
    // This thread's own CPU time does not count as a stall.
    const until = now - (used - this.#used)
    if (until - this.#due > LOOK_MS) this.#spans.push({ from: this.#due, until })
    this.#due = now + LOOK_MS
    this.#used = used
    while (this.#spans[0] !== undefined && this.#spans[0].until < now - KEPT_MS) this.#spans.shift()
  }
}

/** Milliseconds from `from` to `until`, minus stalls. */
export function awakeBetween(from: number, until: number, stalls: readonly Stall[]): number {
  const stalled = stalls.reduce((sum, stall) => {
    return sum + Math.max(0, Math.min(until, stall.until) - Math.max(from, stall.from))
  }, 0)
  return until - from - stalled
}

/** This thread's CPU time in milliseconds. */
function usedMs(): number {
  const { user, system } = process.threadCpuUsage()
  return (user + system) / 1_000
}
