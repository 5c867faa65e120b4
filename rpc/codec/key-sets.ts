/** The ids that msgpackr's records have. When a message has used them all, they are defined again. */
const RECORD_IDS = 8_192
/** Bounds the time of a search. A key set that is not found is only defined again. */
const MAX_COMPARISONS = 64
const RECENT_SLOTS = 32

interface KeySet {
  readonly id: number
  readonly keys: readonly string[]
  /** An earlier key set with the same hash. */
  readonly next: KeySet | undefined
}

/** The lists of object keys that one message has defined, numbered from 0. */
export class KeySets {
  readonly #byHash = new Map<number, KeySet>()
  /** Key sets that were just found, by a cheaper hash. This spares most searches. */
  readonly #recent = Array.from<KeySet | undefined>({ length: RECENT_SLOTS })
  #size = 0

  find(keys: readonly string[]): number | undefined {
    const slot = keys.length === 0 ? 0 : (4 * keys.length + keys[0]!.length) % RECENT_SLOTS
    const recent = this.#recent[slot]
    if (recent !== undefined && isSameKeys(recent.keys, keys)) return recent.id
    let known = this.#byHash.get(hashKeys(keys))
    for (let i = 0; known !== undefined && i < MAX_COMPARISONS; i++, known = known.next)
      if (isSameKeys(known.keys, keys)) return (this.#recent[slot] = known).id
    return undefined
  }

  /** Returns the new id. */
  add(keys: readonly string[]): number {
    if (this.#size === RECORD_IDS) this.clear()
    const hash = hashKeys(keys)
    this.#byHash.set(hash, { id: this.#size, keys, next: this.#byHash.get(hash) })
    return this.#size++
  }

  clear(): void {
    if (this.#size === 0) return
    this.#byHash.clear()
    for (let i = 0; i < RECENT_SLOTS; i++) this.#recent[i] = undefined
    this.#size = 0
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
  return hash
}

function isSameKeys(some: readonly string[], others: readonly string[]): boolean {
  if (some.length !== others.length) return false
  for (let i = 0; i < some.length; i++) if (some[i] !== others[i]) return false
  return true
}
