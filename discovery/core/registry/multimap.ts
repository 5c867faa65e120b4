/** A map from keys to sets of values. */
export class Multimap<Value extends object> {
  readonly #values = new Map<string, Set<Value>>()

  add(key: string, value: Value): void {
    this.#values.set(key, (this.#values.get(key) ?? new Set<Value>()).add(value))
  }

  delete(key: string, value: Value): void {
    const values = this.#values.get(key)
    values?.delete(value)
    if (values?.size === 0) this.#values.delete(key)
  }

  /** A key's values in insertion order. */
  get(key: string): Iterable<Value> {
    return this.#values.get(key) ?? []
  }
}
