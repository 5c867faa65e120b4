/**
 * Unused entries that a table keeps: the counters of topics without subscriptions, and roots that are gone.
 * @limit Internal
 */
const MAX_IDLE_TOPIC_ENTRIES = 1_024

/** The keys of a table's unused entries. Beyond the limit, those that have been unused longest are evicted. */
export class IdleKeys {
  readonly #keys = new Set<string>()
  readonly #evict: (key: string) => void
  readonly #limit: number

  constructor(evict: (key: string) => void, limit: number = MAX_IDLE_TOPIC_ENTRIES) {
    this.#evict = evict
    this.#limit = limit
  }

  has(key: string): boolean {
    return this.#keys.has(key)
  }

  /** Adds a key, or makes it the newest. */
  add(key: string): void {
    this.#keys.delete(key)
    this.#keys.add(key)
    if (this.#keys.size <= this.#limit) return
    // Several at a time, because each new iterator scans the set's deleted entries.
    for (const oldest of this.#keys.values().take(Math.ceil(this.#limit / 16))) {
      this.#keys.delete(oldest)
      this.#evict(oldest)
    }
  }

  delete(key: string): void {
    this.#keys.delete(key)
  }
}
