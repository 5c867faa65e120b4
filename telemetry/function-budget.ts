import { MAX_MEASURED_FUNCTIONS } from './metrics.ts'
import type { ActorReading } from './reading.ts'

/** Functions with their own series, per scrape. @limit Internal */
export const MAX_SCRAPED_FUNCTIONS = 5_000

interface Share {
  /** How many of the actor's functions have their own series. */
  readonly functions: number
  /** Whether further functions were counted in `*`. Taking one out of it later would make that counter fall. */
  readonly isFinal: boolean
}

/** Bounds the size of a scrape. Functions get their series in the order of arrival, and keep them while their actor lives. */
export class FunctionBudget {
  readonly #shares = new Map<string, Share>()

  /**
   * Returns the readings without the functions that do not fit.
   *
   * @param isAlive a live actor keeps its share even if it missed this scrape
   */
  apply(readings: readonly ActorReading[], isAlive: (id: string) => boolean): ActorReading[] {
    const read = new Set(readings.map(({ id }) => id))
    let free = MAX_SCRAPED_FUNCTIONS
    for (const [id, { functions }] of this.#shares) {
      if (read.has(id) || isAlive(id)) free -= functions
      else this.#shares.delete(id)
    }
    return readings.map((reading) => {
      const { id, stats } = reading
      let share = this.#shares.get(id) ?? { functions: 0, isFinal: false }
      if (!share.isFinal) {
        const functions = Math.min(stats.functions.length, MAX_MEASURED_FUNCTIONS, share.functions + free)
        free -= functions - share.functions
        share = { functions, isFinal: functions < stats.functions.length }
        this.#shares.set(id, share)
      }
      return { ...reading, stats: { ...stats, functions: stats.functions.slice(0, share.functions) } }
    })
  }
}
