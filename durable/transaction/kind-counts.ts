import type { EntityStats } from '../../telemetry/entity-stats.ts'
import { isQueueKey } from '../kind/run-names.ts'

const COUNTERS = 64
const WINDOW_MS = 10_000
/** Hot keys, held keys and failing timers that the vitals show of one kind. @limit Internal */
export const MAX_SHOWN_KEYS = 5

/** Counts a kind's calls, and finds its busiest keys in bounded memory (Misra and Gries, 1982). */
export class KindCounts {
  succeeded = 0
  failed = 0
  repeated = 0
  timersFired = 0
  timersFailed = 0
  timersRefused = 0
  #keys = new Map<string, number>()
  #since = performance.now()
  #before = { keys: new Map<string, number>(), since: this.#since }

  called(key: string): void {
    this.#roll()
    const keys = this.#keys
    const count = keys.get(key)
    if (count !== undefined || keys.size < COUNTERS) return void keys.set(key, (count ?? 0) + 1)
    for (const [other, calls] of keys)
      if (calls === 1) keys.delete(other)
      else keys.set(other, calls - 1)
  }

  hotKeys(): EntityStats['hotKeys'] {
    this.#roll()
    const seconds = Math.max(1, (performance.now() - this.#before.since) / 1_000)
    const sums = new Map(this.#before.keys)
    for (const [key, calls] of this.#keys) sums.set(key, calls + (sums.get(key) ?? 0))
    return [...sums]
      .filter(([key]) => !isQueueKey(key))
      .sort(([, a], [, b]) => b - a)
      .slice(0, MAX_SHOWN_KEYS)
      .map(([key, calls]) => ({ key, callsPerSecond: calls / seconds }))
  }

  #roll(): void {
    const now = performance.now()
    if (now - this.#since < WINDOW_MS) return
    const isRecent = now - this.#since < 2 * WINDOW_MS
    this.#before = isRecent ? { keys: this.#keys, since: this.#since } : { keys: new Map(), since: now - WINDOW_MS }
    this.#keys = new Map()
    this.#since = now
  }
}
