import { BATCH_WEIGHT } from './batch.ts'

/** Milliseconds that a call may take longer than the fastest one did. */
const QUEUEING_MS = 100
/** The window starts small again if no call has filled it for this many milliseconds. */
const IDLE_MS = 1_000
const MIN_WEIGHT = BATCH_WEIGHT / 2
/** Bytes in one request on a fast link. Its last batch may exceed that. @limit Protocol */
export const MAX_TOPIC_REQUEST_BYTES = 512 * 1024

/** Whether a call used the whole window, had the most messages allowed, or neither. */
export type Load = 'full' | 'burst' | 'light'

/** Sizes the calls to one peer by their delay, because the failure detector's probes wait behind them. */
export class CallWindow {
  #weight = MIN_WEIGHT
  #fastestMs = Infinity
  #filledAt = 0

  get weight(): number {
    if (performance.now() - this.#filledAt > IDLE_MS) this.#weight = MIN_WEIGHT
    return this.#weight
  }

  /** A light call says nothing about the link's capacity */
  record(ms: number, load: Load): void {
    this.#fastestMs = Math.min(this.#fastestMs, ms)
    if (load === 'light') return
    this.#filledAt = performance.now()
    // With this little delay, twice the window is still well within the limit.
    const share = ms < QUEUEING_MS / 4 ? 1 : 1 / 8
    const step = load === 'full' ? Math.max(MIN_WEIGHT, share * this.#weight) : 0
    const wanted = ms > this.#fastestMs + QUEUEING_MS ? this.#weight / 2 : this.#weight + step
    this.#weight = Math.max(MIN_WEIGHT, Math.min(Math.floor(wanted), MAX_TOPIC_REQUEST_BYTES))
  }
}
