/** The time for one user's input in each turn of the event loop. @limit Internal */
const USER_INPUT_SLICE_MS = 2

interface Reader {
  /** Handles one frame. Returns false if there was none. */
  readFrame(): boolean
}

/** Lets the pages of one user read in turn, so that no flood of theirs stalls the service. */
export class InputTurns {
  readonly #waiting = new Set<Reader>()
  #spentMs = 0

  /** Reads until the reader has no more, now or in later turns. */
  read(reader: Reader): void {
    this.#waiting.add(reader)
    if (this.#spentMs < USER_INPUT_SLICE_MS) this.#readWaiting()
  }

  #readWaiting(): void {
    const since = performance.now() - this.#spentMs
    for (const reader of this.#waiting) {
      this.#waiting.delete(reader)
      if (reader.readFrame()) this.#waiting.add(reader)
      this.#spentMs = performance.now() - since
      if (this.#spentMs >= USER_INPUT_SLICE_MS) return void setImmediate(() => this.#beginSlice())
    }
  }

  #beginSlice(): void {
    this.#spentMs = 0
    this.#readWaiting()
  }
}
