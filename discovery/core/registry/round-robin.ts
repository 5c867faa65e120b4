/** The minimum batch size, and the number of batches that cover a large map. */
const minBatch = 1_024
const batchesPerCycle = 32

/** Cycles through a changing map in batches, to keep each step short. */
export class RoundRobin<Key, Value> {
  readonly #map: ReadonlyMap<Key, Value>
  #at: Iterator<[Key, Value]> | undefined

  constructor(map: ReadonlyMap<Key, Value>) {
    this.#map = map
  }

  /** The next batch. A small map is one batch. */
  *next(): Generator<[Key, Value]> {
    const most = Math.max(minBatch, Math.ceil(this.#map.size / batchesPerCycle))
    let restarted = false
    for (let count = Math.min(most, this.#map.size); count > 0; count--) {
      this.#at ??= this.#map.entries()
      let entry = this.#at.next()
      if (entry.done === true) {
        if (restarted) return
        restarted = true
        this.#at = this.#map.entries()
        entry = this.#at.next()
        if (entry.done === true) return
      }
      yield entry.value
    }
  }
}
