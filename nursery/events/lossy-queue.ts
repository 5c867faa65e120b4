import { currentScope, untilCancelled } from '../../node/scopes/cancel-scope.ts'

/** Queue limits per observer or parent, in items and in characters. Beyond them the oldest items are dropped. */
export const MAX_OBSERVED_ITEMS = 2_000
export const MAX_OBSERVED_CHARACTERS = 512 * 1024

/** A bounded queue that never blocks its producer. It drops the oldest items and counts them. */
export class LossyQueue<T> {
  readonly #sizeOf: (item: T) => number
  readonly #items: T[] = []
  #characters = 0
  #missed = 0
  #wake: (() => void) | undefined

  constructor(sizeOf: (item: T) => number) {
    this.#sizeOf = sizeOf
  }

  get isEmpty(): boolean {
    return this.#items.length === 0 && this.#missed === 0
  }

  push(item: T): void {
    this.#items.push(item)
    this.#characters += this.#sizeOf(item)
    while (this.#items.length > MAX_OBSERVED_ITEMS || this.#characters > MAX_OBSERVED_CHARACTERS) {
      this.#shift()
      this.#missed += 1
    }
    this.wake()
  }

  /** Counts items that were dropped upstream. */
  lose(count: number): void {
    this.#missed += count
    this.wake()
  }

  /**
   * Removes and returns the oldest items, with the number dropped before them.
   *
   * @param mostCharacters limit on the total size; a single item may exceed it
   */
  take(most: number, mostCharacters = Infinity): { readonly missed: number; readonly items: T[] } {
    const missed = this.#missed
    this.#missed = 0
    const items: T[] = []
    let characters = 0
    while (items.length < most && this.#items.length > 0) {
      characters += this.#sizeOf(this.#items[0]!)
      if (items.length > 0 && characters > mostCharacters) break
      items.push(this.#shift())
    }
    return { missed, items }
  }

  /** Resolves when the queue is not empty or {@link wake} is called. A cancel point. */
  async waitForItems(): Promise<void> {
    if (!this.isEmpty) return
    const there = Promise.withResolvers<void>()
    this.#wake = there.resolve
    await untilCancelled(currentScope(), there.promise)
  }

  wake(): void {
    this.#wake?.()
    this.#wake = undefined
  }

  #shift(): T {
    const item = this.#items.shift()!
    this.#characters -= this.#sizeOf(item)
    return item
  }
}
