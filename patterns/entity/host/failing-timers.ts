import { waitAtMost } from '../../../node/async/wait-at-most.ts'
import type { EntityStats } from '../../../telemetry/entity-stats.ts'
import { ENTITY_POLL_MS } from '../protocol.ts'
import { splitPath, TIMER_PREFIX, unescapeText } from '../store/format.ts'
import type { Store, TimerEntry } from '../store/store.ts'
import { isParked, lastErrorOf } from '../store/timer-status.ts'
import { MAX_SHOWN_KEYS } from './kind-counts.ts'

/** The wait of the vitals for the failing timers. After it they show the last ones known. */
const FAILING_WAIT_MS = 250

/** Reads the failing timers for the vitals, at most once a second. */
export class FailingTimers {
  readonly #store: Store
  readonly #kinds: readonly string[]
  #last: { at: number; timers: TimerEntry[]; reading?: Promise<void> } = { at: -Infinity, timers: [] }

  constructor(store: Store, kinds: readonly string[]) {
    this.#store = store
    this.#kinds = kinds
  }

  async read(): Promise<TimerEntry[]> {
    const last = this.#last
    if (performance.now() - last.at > ENTITY_POLL_MS)
      last.reading ??= this.#store.failing(this.#kinds).then(
        (timers) => {
          this.#last = { at: performance.now(), timers }
        },
        () => {
          // StoreHealth reports it.
          this.#last = { at: performance.now(), timers: last.timers }
        },
      )
    if (last.reading !== undefined) await waitAtMost(FAILING_WAIT_MS, last.reading)
    return this.#last.timers
  }
}

/** @param timers the failing and parked timers of one member and kind */
export function failureStats(
  timers: readonly TimerEntry[],
): Pick<EntityStats, 'failingTimers' | 'parkedTimers' | 'failures'> {
  const parkedTimers = timers.filter(isParked).length
  const failures = timers.slice(0, MAX_SHOWN_KEYS).map((timer) => ({
    key: splitPath(timer.path).key,
    name: timer.name.startsWith(TIMER_PREFIX) ? unescapeText(timer.name.slice(TIMER_PREFIX.length)) : undefined,
    attempts: timer.attempts,
    error: lastErrorOf(timer),
  }))
  return { failingTimers: timers.length - parkedTimers, parkedTimers, failures }
}
