/** The bounds of a {@link Ring}. An omitted one does not apply. */
export interface RingLimits<T> {
  readonly maxItems?: number
  /** The most that the items' sizes may add up to. */
  readonly maxSize?: number
  /** Must always give the same size for an item. */
  readonly sizeOf?: (item: T) => number
}

/** Keeps the latest items, and drops the oldest beyond its limits. */
export class Ring<T> {
  readonly #maxItems: number
  readonly #maxSize: number
  readonly #sizeOf: (item: T) => number
  /** The slots before `#first` are empty. `Array.shift` would copy a long array for each item. */
  #slots: (T | undefined)[] = []
  #first = 0
  #size = 0

  constructor({ maxItems = Infinity, maxSize = Infinity, sizeOf = () => 0 }: RingLimits<T>) {
    this.#maxItems = maxItems
    this.#maxSize = maxSize
    this.#sizeOf = sizeOf
  }

  get length(): number {
    return this.#slots.length - this.#first
  }

  /** Whether {@link push} would drop nothing. */
  hasRoomFor(item: T): boolean {
    return this.length < this.#maxItems && this.#size + this.#sizeOf(item) <= this.#maxSize
  }

  /** Returns the number of items that were dropped. An item beyond `maxSize` is among them. */
  push(item: T): number {
    this.#slots.push(item)
    this.#size += this.#sizeOf(item)
    let dropped = 0
    for (; this.length > this.#maxItems || this.#size > this.#maxSize; dropped++) this.#shift()
    return dropped
  }

  /** Removes and returns the oldest items. @param maxSize limit on their total size; a single item may exceed it */
  take(maxItems: number = Infinity, maxSize: number = Infinity): T[] {
    const items: T[] = []
    let size = 0
    while (items.length < maxItems && this.length > 0) {
      size += this.#sizeOf(this.#slots[this.#first]!)
      if (items.length > 0 && size > maxSize) break
      items.push(this.#shift())
    }
    return items
  }

  /** A copy of the items, oldest first. */
  toArray(): T[] {
    return this.#slots.slice(this.#first) as T[]
  }

  #shift(): T {
    const item = this.#slots[this.#first]!
    this.#slots[this.#first++] = undefined
    this.#size -= this.#sizeOf(item)
    if (this.#first >= this.length) {
      this.#slots = this.toArray()
      this.#first = 0
    }
    return item
  }
}
