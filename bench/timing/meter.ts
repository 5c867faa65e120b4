/** Counts items that arrive, for a window that begins with the first one. */
export class Meter {
  readonly #windowMs: number
  readonly #every: number
  #items = 0
  #start = 0
  #ms = 0

  /** @param every items between clock reads */
  constructor(windowMs: number, every: number) {
    this.#windowMs = windowMs
    this.#every = every
  }

  /** Counts one item; false when the window is over. */
  take(): boolean {
    if (this.#items++ === 0) this.#start = performance.now()
    if (this.#items % this.#every !== 0) return true
    this.#ms = performance.now() - this.#start
    return this.#ms < this.#windowMs
  }

  get items(): number {
    return this.#items
  }

  /** Items per second, excluding the one that started the window. */
  get rate(): number {
    return ((this.#items - 1) * 1_000) / this.#ms
  }
}
