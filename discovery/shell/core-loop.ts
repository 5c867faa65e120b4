import { step } from '../core/core.ts'
import type { Effect } from '../core/state/effect.ts'
import type { Input, TimerName } from '../core/state/input.ts'
import type { CoreState } from '../core/state/state.ts'
import { stopTimer } from '../../node/scopes/clock.ts'
import { meshTime, type MeshTimer, startMeshTimer } from '../../node/scopes/mesh-clock.ts'

/** The smallest forward jump of the wall clock that counts as a suspend. */
export const MIN_SLEEP_MS = 1_000

type TimerEffect = Extract<Effect, { readonly type: 'setTimer' | 'clearTimer' }>

/** The effects that the loop does not handle itself. */
export type OutwardEffect = Exclude<Effect, TimerEffect>

/** Drives a core: feeds it inputs one at a time and runs its timers. */
export class CoreLoop {
  readonly #state: CoreState
  readonly #perform: (effect: OutwardEffect) => void
  readonly #onTimer: ((lateMs: number) => void) | undefined
  readonly #clock = new ShellClock()
  readonly #timers = new Map<TimerName, { readonly timer: MeshTimer; readonly due: number }>()
  readonly #inputs: Input[] = []
  #started = false
  #busy = false
  #closed = false

  /** @param onTimer receives each timer's lateness in milliseconds */
  constructor(state: CoreState, perform: (effect: OutwardEffect) => void, onTimer?: (lateMs: number) => void) {
    this.#onTimer = onTimer
    this.#state = state
    this.#perform = perform
  }

  get started(): boolean {
    return this.#started
  }

  /** The time of the core, in milliseconds. */
  now(): number {
    return this.#clock.now()
  }

  /** Milliseconds by which the earliest pending timer is overdue, or 0. */
  overdueMs(): number {
    const now = this.now()
    return Math.max(0, ...this.#timers.values().map(({ due }) => now - due))
  }

  /** Feeds the `start` input ahead of any inputs from peers that connected early. */
  begin(input: Input): void {
    this.#started = true
    this.#inputs.unshift(input)
    this.#drain()
  }

  /** An input caused by an effect is queued until the current step's effects are done. */
  feed(input: Input): void {
    this.#inputs.push(input)
    if (this.#started && !this.#busy) this.#drain()
  }

  close(): void {
    this.#closed = true
    for (const name of this.#timers.keys()) this.#clearTimer(name)
  }

  #drain(): void {
    this.#busy = true
    try {
      for (let input = this.#inputs.shift(); input !== undefined && !this.#closed; input = this.#inputs.shift())
        for (const effect of step(this.#state, this.now(), Math.random, input)) {
          if (effect.type === 'setTimer') this.#setTimer(effect.name, effect.at)
          else if (effect.type === 'clearTimer') this.#clearTimer(effect.name)
          else this.#perform(effect)
        }
    } finally {
      this.#busy = false
    }
  }

  #setTimer(name: TimerName, at: number): void {
    this.#clearTimer(name)
    const now = this.now()
    const due = Math.max(at, now)
    const timer = startMeshTimer(due - now, () => {
      this.#clearTimer(name)
      this.feed({ type: 'timer', name })
    })
    this.#timers.set(name, { timer, due })
  }

  /** After a block, a message may replace an overdue timer before that fires. Its lateness counts all the same. */
  #clearTimer(name: TimerName): void {
    const pending = this.#timers.get(name)
    if (pending === undefined) return
    stopTimer(pending.timer)
    this.#timers.delete(name)
    this.#onTimer?.(this.now() - pending.due)
  }
}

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
