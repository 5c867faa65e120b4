import type { CancelScope } from '../../node/scopes/cancel-scope.ts'
import { isClockFaked, onClockChange, startTimer, stopTimer, wallTime } from '../../node/scopes/clock.ts'
import { MAX_TIMEOUT_MS } from '../../node/scopes/timeouts.ts'

/** Node's timers do not follow a step of the wall clock, or a suspend, so the time is read this often. */
const RECHECK_MS = 10_000

/**
 * Calls back at a wall time. It follows a fake clock that is made later. It calls back early only if the clock was set
 * back, because the time may have been chosen by a wrong clock.
 */
export class Alarm {
  readonly #scope: CancelScope
  readonly #ring: () => void
  #at = Infinity
  #setAt = 0
  #timer: ReturnType<typeof startTimer> | undefined

  /** @param scope its cancel stops the alarm */
  constructor(scope: CancelScope, ring: () => void) {
    this.#scope = scope
    this.#ring = ring
    scope.onCancel(onClockChange(() => this.#arm()))
    scope.onCancel(() => stopTimer(this.#timer))
  }

  /** Replaces the time. `Infinity` turns the alarm off. */
  set(at: number): void {
    if (at === this.#at) return
    this.#at = at
    this.#setAt = wallTime()
    this.#arm()
  }

  #arm(): void {
    stopTimer(this.#timer)
    if (this.#at === Infinity || this.#scope.cancelled) return
    const ms = Math.max(0, Math.ceil(this.#at - wallTime()))
    this.#timer = startTimer(Math.min(ms, isClockFaked() ? MAX_TIMEOUT_MS : RECHECK_MS), () => this.#check())
  }

  #check(): void {
    if (wallTime() < this.#at && wallTime() >= this.#setAt) return this.#arm()
    this.#at = Infinity
    this.#scope.run(this.#ring)
  }
}
