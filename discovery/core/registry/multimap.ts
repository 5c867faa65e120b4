/** A map from keys to sets of values. Most keys have one value, which is stored without a set. */
export class Multimap<Value extends object> {
  readonly #values = new Map<string, Value | Set<Value>>()

  add(key: string, value: Value): void {
    const before = this.#values.get(key)
    if (before === undefined) this.#values.set(key, value)
    else if (before instanceof Set) before.add(value)
    else if (before !== value) this.#values.set(key, new Set([before, value]))
  }

  delete(key: string, value: Value): void {
    const before = this.#values.get(key)
    if (before instanceof Set) {
      before.delete(value)
      if (before.size === 0) this.#values.delete(key)
    } else if (before === value) this.#values.delete(key)
  }

  /** A key's values in insertion order. */
  get(key: string): Iterable<Value> {
    const values = this.#values.get(key)
    return values === undefined ? nothing : values instanceof Set ? values : [values]
  }
}

const nothing: readonly never[] = []
