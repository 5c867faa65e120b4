import { LoopTimer } from '../../node/scopes/loop-timer.ts'

/**
 * A peer with a backlog counts as slow unless it confirms this much in each period. The periods are
 * `TOPIC_CHILD_PACE_MS` and `TOPIC_ROOT_PACE_MS`.
 * @limit Internal
 */
const TOPIC_PACE_BYTES = 2 * 1024 * 1024

/** Tells a peer that is merely outrun by a flood from one that is slow, frozen or behind a narrow link. */
export class Pace {
  readonly #periodMs: number
  readonly #onSlow: () => void
  #timer: LoopTimer | undefined
  #confirmed = 0
  #isSlow = false

  constructor(periodMs: number, onSlow: () => void) {
    this.#periodMs = periodMs
    this.#onSlow = onSlow
  }

  get isSlow(): boolean {
    return this.#isSlow
  }

  /** Call it whenever the backlog changes. Both numbers are bytes. */
  update(backlog: number, confirmed: number = 0): void {
    this.#confirmed += confirmed
    if (backlog < TOPIC_PACE_BYTES || this.#confirmed >= TOPIC_PACE_BYTES) {
      this.#timer?.stop()
      this.#timer = undefined
      this.#isSlow = false
    }
    if (backlog >= TOPIC_PACE_BYTES && this.#timer === undefined) this.#startPeriod()
  }

  #startPeriod(): void {
    this.#confirmed = 0
    this.#timer = new LoopTimer(this.#periodMs, () => {
      this.#isSlow = true
      this.#startPeriod()
      this.#onSlow()
    }).unref()
  }
}
