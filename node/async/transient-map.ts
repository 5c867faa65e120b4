/** Insertions between copies of a small map. */
const INSERTS_PER_COPY = 1_024

/**
 * A long-lived map for short-lived entries, such as calls in flight.
 *
 * V8 replaces a Map's table as entries come and go. Once one table is in the old generation, all later ones are allocated
 * there too, and the discarded ones keep deleted values alive until a full collection. A fresh copy is young again.
 */
export class TransientMap<K, V> {
  #map = new Map<K, V>()
  #inserts = 0

  get size(): number {
    return this.#map.size
  }

  get(key: K): V | undefined {
    return this.#map.get(key)
  }

  has(key: K): boolean {
    return this.#map.has(key)
  }

  set(key: K, value: V): this {
    if (++this.#inserts > INSERTS_PER_COPY + 8 * this.#map.size) {
      this.#inserts = 0
      this.#map = new Map(this.#map)
    }
    this.#map.set(key, value)
    return this
  }

  delete(key: K): void {
    this.#map.delete(key)
  }

  clear(): void {
    this.#map.clear()
  }

  /** The present values in order of insertion, leaving out those that are deleted before their turn. */
  *values(): Generator<V, undefined> {
    for (const [key, value] of Array.from(this.#map)) if (this.#map.has(key)) yield value
  }
}
