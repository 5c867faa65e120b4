import { waitAtMost } from '../../../node/async/wait-at-most.ts'

/** A read is not repeated for this many times its duration, within these bounds. */
const REST_FACTOR = 20
const MIN_REST_MS = 2_000
const MAX_REST_MS = 60_000
/** The vitals wait this long before they show the last figures known. */
const READ_WAIT_MS = 250

/** A read of the store for the vitals. It runs only when they are asked for, and less often the longer it takes. */
export class PacedRead {
  readonly #read: () => Promise<void>
  /** By `performance.now()`. */
  #nextAt = -Infinity
  #reading: Promise<void> | undefined

  constructor(read: () => Promise<void>) {
    this.#read = read
  }

  async refresh(): Promise<void> {
    if (performance.now() > this.#nextAt) this.#reading ??= this.#readAndRest()
    if (this.#reading !== undefined) await waitAtMost(READ_WAIT_MS, this.#reading)
  }

  async #readAndRest(): Promise<void> {
    const since = performance.now()
    try {
      await this.#read()
    } finally {
      const now = performance.now()
      this.#nextAt = now + Math.min(MAX_REST_MS, Math.max(MIN_REST_MS, REST_FACTOR * (now - since)))
      this.#reading = undefined
    }
  }
}
