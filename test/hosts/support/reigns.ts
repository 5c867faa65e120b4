import type { Discovery } from '../../../discovery/shell/discovery.ts'
import { monotonic } from './monotonic.ts'
import type { ReignSpan } from './sight.ts'

/** Interval between checks of this process's lease. */
const LOOK_MS = 25

/** Records the periods in which this process held the arbiter's lease. */
export class Reigns {
  readonly #discovery: Discovery
  readonly #spans: { term: number; from: number; until: number }[] = []
  readonly #timer: NodeJS.Timeout
  readonly #unlisten: () => void

  constructor(discovery: Discovery) {
    this.#discovery = discovery
    this.#timer = setInterval(() => this.#look(), LOOK_MS)
    this.#unlisten = discovery.onEvent(() => this.#look())
    this.#look()
  }

  spans(): readonly ReignSpan[] {
    this.#look()
    return this.#spans
  }

  close(): void {
    clearInterval(this.#timer)
    this.#unlisten()
  }

  #look(): void {
    const { leadership } = this.#discovery.state.election
    const now = monotonic()
    const last = this.#spans.at(-1)
    if (leadership === undefined) {
      // The arbiter may have resigned before its lease expired.
      if (last !== undefined) last.until = Math.min(last.until, now)
      return
    }
    const until = now + leadership.leaseUntil - performance.now()
    const { term } = leadership.token
    if (last?.term === term) last.until = until
    else {
      if (last !== undefined) last.until = Math.min(last.until, now)
      this.#spans.push({ term, from: now, until })
    }
  }
}
