import { type Clock, type ClockTimer, useClock } from '../node/scopes/clock.ts'
import { InvalidArgument, LimitExceeded } from '../node/errors/errors.ts'
import { MAX_TIMEOUT_MS } from '../node/scopes/timeouts.ts'
import * as option from '../node/input/option-types.ts'
import { readOptions } from '../node/input/read-options.ts'
import { type Milliseconds, toMs } from '../node/scopes/times.ts'
import { useMeshClock } from '../node/scopes/mesh-clock.ts'
import { isDialling } from './memory-network.ts'
import { SkippingClock } from './skipping-clock.ts'
import { isReplaying } from './workflows/replays.ts'

/** Timers that one `advance()` of a fake clock fires. @limit Tests and the command */
// This stops an endless loop of zero-length sleeps.
export const MAX_FIRINGS = 100_000
/** The longest `advance()`, which is 100 years. @limit Option */
const MAX_ADVANCE_MS = 36_525 * 86_400_000
/** Event loop turns without a timer change after which woken code is assumed to be waiting again. */
const QUIET_TURNS = 25
/** The most turns to wait for that. */
const MAX_TURNS = 10_000
/** The most real milliseconds to wait for dials and file operations after a timer. */
const MAX_IO_MS = 5_000

/** Options of {@link fakeClock}. */
export interface FakeClockOptions {
  /**
   * Makes `advance` also skip the time of test meshes. That covers the leases, heartbeats, failure detection and
   * backoffs of test meshes that are opened afterwards. Between advances these run in real time. Default false.
   *
   * Healthy actors renew their leases on the way. Every heartbeat in that span really runs, so advance by seconds or
   * minutes, not by days. Connection timeouts always use real time. Do not use it while the test's process is in a mesh
   * with other processes: their time does not move, so they would look dead.
   */
  readonly mesh?: boolean
}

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
   * @param by milliseconds, from 0 to 100 years, or to 2^31-1 with the option `mesh`
   * @throws LimitExceeded when more than 100,000 timers fire, as in a loop of zero-length sleeps
   */
  advance(by: Milliseconds): Promise<void>
}

/**
 * Freezes sleeps, timeouts and backoffs. It replaces the clock of `sleep`, `failAfter`, `moveOnAfter`, `shield`, call
 * timeouts, entities' timers, supervisors' backoffs and windows, and a warm pool's refill in this process. Connections,
 * elections and failure detection keep real time unless `mesh` is set. Either way, skipping an hour declares no healthy
 * test actor dead. `Date` and other timers are unchanged: fake them with your test runner.
 *
 * Modelled on Trio's `MockClock`.
 *
 * In a test that has neither a mesh nor a fake clock, `sleep` and cancel scopes follow the runner's fake timers.
 *
 * @throws InvalidArgument when a fake clock is already installed, or an option is invalid
 * @example
 * ```ts
 * using clock = fakeClock()
 * const slow = moveOnAfter(60_000, () => sleep(3_600_000))
 * await clock.advance(60_000)
 * console.log((await slow).cancelled) // true, at once
 * ```
 */
export function fakeClock(options: FakeClockOptions = {}): FakeClock {
  const { mesh = false } = readOptions('fakeClock', options, { mesh: option.boolean })
  const clock = new ManualClock(mesh ? meshClock : undefined, () => mesh && isWaitingForIo())
  const undo = useClock(clock)
  if (undo === undefined) throw new InvalidArgument('there is a fake clock already: dispose of that one first')
  if (mesh) useMeshClock(meshClock)
  const maxMs = mesh ? MAX_TIMEOUT_MS : MAX_ADVANCE_MS
  return {
    now: () => clock.now(),
    get pending() {
      return clock.timers.size
    },
    advance: async (by) => {
      const ms = toMs(by, 'advance()')
      if (!(typeof ms === 'number' && ms >= 0 && ms <= maxMs))
        throw new InvalidArgument(`advance() takes 0 to ${maxMs} milliseconds, got ${String(ms)}`)
      await clock.advance(ms)
    },
    [Symbol.dispose]: () => {
      undo()
      clock.resumeInRealTime()
    },
  }
}

/** One for the process, so that mesh time never goes back. */
const meshClock = new SkippingClock()

export class ManualClock implements Clock {
  readonly timers = new Set<FakeTimer>()
  readonly #isBusy: () => boolean
  readonly #startedAt = Date.now()
  #now = 0
  /** Counts timers that were added or removed. */
  #changes = 0
  readonly #mesh: SkippingClock | undefined

  /** @param isBusy whether to wait for real work before time passes */
  constructor(mesh: SkippingClock | undefined, isBusy: () => boolean) {
    this.#isBusy = isBusy
    this.#mesh = mesh
  }

  now(): number {
    return this.#now
  }

  wallTime(): number {
    return this.#startedAt + this.#now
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
    this.#mesh?.pause()
    try {
      await this.#fireTimers(ms)
    } finally {
      this.#mesh?.resume()
    }
  }

  /** Moves by `ms`, but no further than to the next timer, which it fires. Returns whether it has reached one. */
  skip(ms: number): boolean {
    const next = this.#nextBy(this.#now + ms)
    if (next !== undefined || ms < Infinity) this.#moveTo(next?.at ?? this.#now + ms)
    next?.fire()
    return next !== undefined
  }

  /** Hands the pending timers to the real clock. */
  resumeInRealTime(): void {
    for (const timer of this.timers) timer.resumeInRealTime(this.#now)
    this.timers.clear()
  }

  async #fireTimers(ms: number): Promise<void> {
    const end = this.#now + ms
    for (let fired = 0; ;) {
      await this.#untilQuiet()
      const next = this.#nextBy(end)
      const ofMesh = this.#mesh?.next()
      if (ofMesh !== undefined && this.#now + ofMesh.inMs <= (next?.at ?? end)) {
        this.#moveTo(this.#now + ofMesh.inMs)
        ofMesh.fire()
        continue
      }
      if (next === undefined) return this.#moveTo(end)
      if (++fired > MAX_FIRINGS)
        throw new LimitExceeded(
          'MAX_FIRINGS',
          `more than ${MAX_FIRINGS} timers were due within ${ms} ms of the fake clock`,
        )
      this.#moveTo(next.at)
      next.fire()
    }
  }

  #moveTo(time: number): void {
    this.#mesh?.skip(Math.max(0, time - this.#now))
    // Advances can overlap.
    this.#now = Math.max(this.#now, time)
  }

  #nextBy(end: number): FakeTimer | undefined {
    let next: FakeTimer | undefined
    for (const timer of this.timers) if (timer.at <= end && (next === undefined || timer.at < next.at)) next = timer
    return next
  }

  /** Counts turns rather than time, so a loaded machine gets as far as an idle one. */
  async #untilQuiet(): Promise<void> {
    const changes = (): number => this.#changes + (this.#mesh?.changes ?? 0)
    const ioUntil = performance.now() + MAX_IO_MS
    let quiet = 0
    for (let turns = 0; quiet < QUIET_TURNS && turns < MAX_TURNS; turns++) {
      const before = changes()
      await new Promise<void>((resolve) => void realImmediate(resolve))
      quiet = changes() === before && !isReplaying() ? quiet + 1 : 0
      while (this.#isBusy() && performance.now() < ioUntil) {
        await new Promise<void>((resolve) => void setTimeout(resolve, 1))
        quiet = 0
      }
    }
  }
}

/** Whether an actor may be waiting for a connection, or for a file such as a module or its votes. */
export function isWaitingForIo(): boolean {
  return isDialling() || process.getActiveResourcesInfo().some((type) => /^(FSReq|CloseReq)/.test(type))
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
