/** The ids that msgpackr's records have. When a message has used them all, they are defined again. */
const RECORD_IDS = 8_192
/** Bounds the time of a search. A key set that is not found is only defined again. */
const MAX_COMPARISONS = 64
/** Sizes of the two hash tables. Each is a power of two. */
const BUCKETS = 4_096
const RECENT_SLOTS = 32

/**
 * The lists of object keys that one message has defined, numbered from 0. The tables hold each id plus one, so that zero
 * is empty.
 */
export class KeySets {
  #sets: { readonly keys: readonly string[]; readonly bucket: number; readonly next: number }[] = []
  readonly #buckets = new Uint16Array(BUCKETS)
  /** Guesses by a cheaper hash, which spare most searches. They may be stale. */
  readonly #recent = new Uint16Array(RECENT_SLOTS)

  /** Returns the id of a known key set. Adds any other, and returns the bitwise complement of its id. */
  intern(keys: readonly string[]): number {
    const sets = this.#sets
    const slot = keys.length === 0 ? 0 : (4 * keys.length + keys[0]!.length) & (RECENT_SLOTS - 1)
    let entry = this.#recent[slot]!
    if (entry > 0 && entry <= sets.length && isSameKeys(sets[entry - 1]!.keys, keys)) return entry - 1
    const bucket = hashKeys(keys) & (BUCKETS - 1)
    entry = this.#buckets[bucket]!
    for (let i = 0; entry > 0 && i < MAX_COMPARISONS; i++, entry = sets[entry - 1]!.next)
      if (isSameKeys(sets[entry - 1]!.keys, keys)) return (this.#recent[slot] = entry) - 1
    if (sets.length === RECORD_IDS) this.clear()
    entry = this.#sets.push({ keys, bucket, next: this.#buckets[bucket]! })
    this.#buckets[bucket] = entry
    return ~(entry - 1)
  }

  clear(): void {
    if (this.#sets.length === 0) return
    for (const { bucket } of this.#sets) this.#buckets[bucket] = 0
    this.#sets = []
  }
}

/** Reads only the ends of the keys, where numbered ones differ. */
function hashKeys(keys: readonly string[]): number {
  let hash = 0
  for (let i = 0; i < keys.length; i++) {
    const key = keys[i]!
    for (let at = Math.max(0, key.length - (i === 0 ? 3 : 1)); at < key.length; at++)
      hash = (Math.imul(hash, 31) + key.charCodeAt(at)) & 0x3fffffff
  }
  return Math.imul(hash, 0x9e3779b1) >>> 16
}

function isSameKeys(some: readonly string[], others: readonly string[]): boolean {
  if (some.length !== others.length) return false
  for (let i = 0; i < some.length; i++) if (some[i] !== others[i]) return false
  return true
}
