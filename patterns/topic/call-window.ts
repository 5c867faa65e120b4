import { BATCH_WEIGHT, CALL_WEIGHT } from './batch.ts'

/** Milliseconds that a call may take longer than the fastest one did. */
const QUEUEING_MS = 100
/** The window starts small again if no call has filled it for this many milliseconds. */
const IDLE_MS = 1_000
const MIN_WEIGHT = BATCH_WEIGHT / 2
/** The last batch of a call may exceed the window. */
const MAX_WEIGHT = CALL_WEIGHT - BATCH_WEIGHT

/** Sizes the calls to one peer by their delay, because the failure detector's probes wait behind them. */
export class CallWindow {
  #weight = MIN_WEIGHT
  #fastestMs = Infinity
  #filledAt = 0

  get weight(): number {
    if (performance.now() - this.#filledAt > IDLE_MS) this.#weight = MIN_WEIGHT
    return this.#weight
  }

  /** @param isFull whether the call used the whole window; a smaller one says nothing about the link's capacity */
  record(ms: number, isFull: boolean): void {
    this.#fastestMs = Math.min(this.#fastestMs, ms)
    if (!isFull) return
    this.#filledAt = performance.now()
    const wanted = ms > this.#fastestMs + QUEUEING_MS ? this.#weight / 2 : this.#weight + MIN_WEIGHT
    this.#weight = Math.max(MIN_WEIGHT, Math.min(wanted, MAX_WEIGHT))
  }
}
