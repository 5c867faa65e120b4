import { type Clock, type ClockTimer, useClock } from '../node/scopes/clock.ts'
import { InvalidArgument, LimitExceeded } from '../node/errors/errors.ts'
import { MAX_TIMEOUT_MS } from '../node/scopes/timeouts.ts'

/** Timers that may fire in one {@link FakeClock.advance}. This stops an endless loop of zero-length sleeps. */
export const MAX_FIRINGS = 100_000
/** Event loop turns without a timer change after which woken code is assumed to be waiting again. */
const QUIET_TURNS = 25
/** The most turns to wait for that. */
const MAX_TURNS = 10_000

/** A clock that the test advances. Disposing of it restores the real clock, on which pending timers continue. */
export interface FakeClock extends Disposable {
  /** Milliseconds that have passed since the clock was made. */
  now(): number
  /** The number of pending sleeps, timeouts and backoffs. */
  readonly pending: number
  /**
   * Advances the clock and fires due timers in order. After each timer, the woken code runs until it waits again. That
   * includes calls between actors of this process.
   *
   * @param ms milliseconds, 0 to 2^31-1
   * @throws LimitExceeded when more than 100,000 timers fire, as in a loop of zero-length sleeps
   */
  advance(ms: number): Promise<void>
}

/**
 * Replaces the clock of `sleep`, `failAfter`, `moveOnAfter`, `shield`, call timeouts, and supervisors' backoffs and
 * windows in this process. Connections, elections and failure detection keep real time, so skipping an hour declares no
 * actor dead. `Date` and other timers are unchanged: fake them with your test runner.
 *
 * Modelled on Trio's `MockClock`.
 *
 * @throws InvalidArgument when a fake clock is already installed
 * @example
 * ```ts
 * using clock = fakeClock()
 * const slow = moveOnAfter(60_000, () => sleep(3_600_000))
 * await clock.advance(60_000)
 * console.log((await slow).cancelled) // true, at once
 * ```
 */
export function fakeClock(): FakeClock {
  const clock = new ManualClock()
  const undo = useClock(clock)
  if (undo === undefined) throw new InvalidArgument('there is a fake clock already: dispose of that one first')
  return {
    now: () => clock.now(),
    get pending() {
      return clock.timers.size
    },
    advance: async (ms) => {
      if (!(typeof ms === 'number' && ms >= 0 && ms <= MAX_TIMEOUT_MS))
        throw new InvalidArgument(`advance() takes 0 to ${MAX_TIMEOUT_MS} milliseconds, got ${String(ms)}`)
      await clock.advance(ms)
    },
    [Symbol.dispose]: () => {
      undo()
      for (const timer of clock.timers) timer.resumeInRealTime(clock.now())
      clock.timers.clear()
    },
  }
}

class ManualClock implements Clock {
  readonly timers = new Set<FakeTimer>()
  #now = 0
  /** Counts timers that were added or removed. */
  #changes = 0

  now(): number {
    return this.#now
  }

  start(ms: number, due: () => void): ClockTimer {
    this.#changes++
    const timer = new FakeTimer(this.#now + ms, due, () => {
      if (this.timers.delete(timer)) this.#changes++
    })
    this.timers.add(timer)
    return timer
  }

  async advance(ms: number): Promise<void> {
    const end = this.#now + ms
    await this.#untilQuiet()
    let fired = 0
    for (let next = this.#nextBy(end); next !== undefined; next = this.#nextBy(end)) {
      if (++fired > MAX_FIRINGS)
        throw new LimitExceeded(
          'MAX_FIRINGS',
          `more than ${MAX_FIRINGS} timers were due within ${ms} ms of the fake clock`,
        )
      this.#now = next.at
      next.fire()
      await this.#untilQuiet()
    }
    this.#now = end
  }

  #nextBy(end: number): FakeTimer | undefined {
    let next: FakeTimer | undefined
    for (const timer of this.timers) if (timer.at <= end && (next === undefined || timer.at < next.at)) next = timer
    return next
  }

  async #untilQuiet(): Promise<void> {
    let quiet = 0
    for (let turns = 0; quiet < QUIET_TURNS && turns < MAX_TURNS; turns++) {
      const before = this.#changes
      await new Promise<void>((resolve) => void realImmediate(resolve))
      quiet = this.#changes === before ? quiet + 1 : 0
    }
  }
}

// Saved because a test runner may fake it later.
const realImmediate = setImmediate

class FakeTimer implements ClockTimer {
  readonly at: number
  readonly #due: () => void
  readonly #forget: () => void
  #real: NodeJS.Timeout | undefined

  constructor(at: number, due: () => void, forget: () => void) {
    this.at = at
    this.#due = due
    this.#forget = forget
  }

  fire(): void {
    this.#forget()
    this.#due()
  }

  /** Waits for the remaining time on the real clock. */
  resumeInRealTime(now: number): void {
    this.#real = setTimeout(this.#due, this.at - now)
  }

  stop(): void {
    clearTimeout(this.#real)
    this.#forget()
  }
}
