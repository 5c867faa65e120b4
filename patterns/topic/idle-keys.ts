/** Unused entries that a table keeps: topics without subscribers, and roots that are gone. */
export const MAX_IDLE_TOPIC_ENTRIES = 1_024

/** The keys of a table's unused entries. Beyond the limit, the one that has been unused longest is evicted. */
export class IdleKeys {
  readonly #keys = new Set<string>()
  readonly #evict: (key: string) => void

  constructor(evict: (key: string) => void) {
    this.#evict = evict
  }

  add(key: string): void {
    if (this.#keys.add(key).size <= MAX_IDLE_TOPIC_ENTRIES) return
    const oldest = this.#keys.values().next().value!
    this.#keys.delete(oldest)
    this.#evict(oldest)
  }

  delete(key: string): void {
    this.#keys.delete(key)
  }
}
