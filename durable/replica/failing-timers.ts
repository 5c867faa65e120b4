import { waitAtMost } from '../../node/async/wait-at-most.ts'
import { withoutHiddenValues } from '../../node/errors/hidden-values.ts'
import type { EntityStats } from '../../telemetry/entity-stats.ts'
import { firstFailing } from '../admin/find-work.ts'
import { reloadTimers, type TimerWithFunction } from '../admin/read-work.ts'
import { ENTITY_POLL_MS } from '../kind/protocol.ts'
import { splitPath } from '../store/format.ts'
import type { Store } from '../store/store.ts'
import { sourceOf } from '../store/timer-names.ts'
import { isParked, readTimer } from '../store/timer-status.ts'
import { MAX_SHOWN_KEYS } from '../transaction/kind-counts.ts'

/** How long the vitals wait for a read of the failing timers. They then show the result of the previous read. */
const FAILING_WAIT_MS = 250
/**
 * The function's name is loaded for this many failing timers of a kind. The list covers all replicas, and each replica
 * shows 5 of its own.
 */
const NAMED_FAILURES = 100

/** Reads the parked and failing timers for the vitals, at most once a second. */
export class FailingTimers {
  readonly #store: Store
  readonly #kinds: readonly string[]
  #last: { at: number; timers: TimerWithFunction[]; reading?: Promise<void> } = { at: -Infinity, timers: [] }

  constructor(store: Store, kinds: readonly string[]) {
    this.#store = store
    this.#kinds = kinds
  }

  async read(): Promise<TimerWithFunction[]> {
    const last = this.#last
    if (performance.now() - last.at > ENTITY_POLL_MS)
      last.reading ??= this.#load().then(
        (timers) => {
          this.#last = { at: performance.now(), timers }
        },
        () => {
          // StoreHealth reports the failure.
          this.#last = { at: performance.now(), timers: last.timers }
        },
      )
    if (last.reading !== undefined) await waitAtMost(FAILING_WAIT_MS, last.reading)
    return this.#last.timers
  }

  async #load(): Promise<TimerWithFunction[]> {
    const { timers } = await firstFailing(this.#store, this.#kinds)
    const known = new Map(this.#last.timers.filter((timer) => 'function' in timer).map((timer) => [timer.id, timer]))
    const byKind = Map.groupBy(timers, ({ path }) => splitPath(path).kind)
    const first = [...byKind.values()].flatMap((own) => own.slice(0, NAMED_FAILURES))
    // After any attempt, `otherwise` may have replaced the function.
    const isKnown = ({ id, due }: TimerWithFunction): boolean => known.get(id)?.due === due
    const unknown = first.filter((timer) => !isKnown(timer))
    for (const timer of await reloadTimers(this.#store, unknown)) known.set(timer.id, timer)
    return timers.map((timer) => (isKnown(timer) ? { ...timer, function: known.get(timer.id)!.function } : timer))
  }
}

/** @param timers the failing and parked timers of one replica and kind */
export function failureStats(
  timers: readonly TimerWithFunction[],
): Pick<EntityStats, 'failingTimers' | 'parkedTimers' | 'failures'> {
  const parkedTimers = timers.filter(isParked).length
  const failures = timers.slice(0, MAX_SHOWN_KEYS).map((timer) => ({
    key: splitPath(timer.path).key,
    name: givenNameOf(timer),
    function: timer.function,
    attempts: timer.attempts,
    isParked: isParked(timer),
    // The text may have been stored with its secrets.
    error: withoutHiddenValues(readTimer(timer).lastError),
  }))
  return { failingTimers: timers.length - parkedTimers, parkedTimers, failures }
}

/** The name that `setTimer` was given. A send has none. */
function givenNameOf(timer: TimerWithFunction): string | undefined {
  const source = sourceOf(timer)
  return source.type === 'timer' ? source.name : undefined
}
