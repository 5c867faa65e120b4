import { meshTime } from '../../node/scopes/mesh-clock.ts'

/** The smallest forward jump of the wall clock that counts as a suspend. */
export const MIN_SLEEP_MS = 1_000

/**
 * A monotonic clock in milliseconds that includes time spent suspended.
 *
 * `performance.now()` stops while a machine sleeps or a VM is paused, so an arbiter would wake up with an unexpired
 * lease. Forward jumps of the wall clock are therefore added. Setting the clock forward looks the same, and at worst
 * causes an election.
 */
export class ShellClock {
  readonly #steady: () => number
  readonly #wall: () => number
  #ahead: number
  #slept = 0

  constructor(steady = (): number => performance.now(), wall = (): number => Date.now()) {
    this.#steady = steady
    this.#wall = wall
    this.#ahead = wall() - steady()
  }

  now(): number {
    const steady = this.#steady()
    const ahead = this.#wall() - steady
    const jump = ahead - this.#ahead
    if (jump >= MIN_SLEEP_MS) this.#slept += jump
    // Small differences are clock corrections.
    this.#ahead = ahead
    return meshTime(steady) + this.#slept
  }
}
