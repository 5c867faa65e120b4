import { type ClockTimer, now, runningTime, skippedTime, startTimer, type StartTimer, stopTimer } from './clock.ts'

/* A debugger holds the scopes, calls and children that wait for a stopped actor. Their timers leave out that time. */

interface HoldState {
  count: number
  since: number
  /** The length of the holds that have ended. */
  pastMs: number
  released: PromiseWithResolvers<void>
}

/** The owner of the timers that bound this process's own shutdown. */
export const SHUTDOWN: object = {}

/** Undefined until the first hold. */
let states: WeakMap<object, HoldState> | undefined

/** Stops the time of an owner's timers. Returns the release function, which must be called once. */
export function hold(owner: object): () => void {
  states ??= new WeakMap()
  const state = states.getOrInsert(owner, { count: 0, since: 0, pastMs: 0, released: Promise.withResolvers<void>() })
  if (state.count++ === 0) state.since = runningTime()
  return () => {
    if (--state.count > 0) return
    state.pastMs += runningTime() - state.since
    state.released.resolve()
    state.released = Promise.withResolvers<void>()
  }
}

export function isHeld(owner: object): boolean {
  return (states?.get(owner)?.count ?? 0) > 0
}

/** Milliseconds for which an owner has been held so far. */
export function heldMs(owner: object): number {
  const state = states?.get(owner)
  if (state === undefined) return 0
  return state.pastMs + (state.count > 0 ? runningTime() - state.since : 0)
}

/** Moves an owner's deadline by its holds. There is no deadline during a hold. */
export function afterHolds(owner: object, deadline: number): number {
  if (states === undefined) return deadline
  return isHeld(owner) ? Number.POSITIVE_INFINITY : deadline + heldMs(owner)
}

/**
 * Call this when a deadline's plain timer fires. If a hold or a pause has moved the deadline, it returns a timer for the
 * rest. Calls use this, because a {@link HoldableTimer} for each would slow them.
 */
export function postpone(owner: object, deadline: number, due: () => void): HoldableTimer | undefined {
  const leftMs = deadline + heldMs(owner) - now()
  const isMoved = isHeld(owner) || (leftMs >= 1 && heldMs(owner) + skippedTime() > 0)
  return isMoved ? new HoldableTimer(owner, Math.max(0, leftMs), due) : undefined
}

/** A timeout that leaves out the time in which its owner is held or this thread is paused. */
export class HoldableTimer implements ClockTimer {
  #timer: NodeJS.Timeout | ClockTimer | undefined

  constructor(owner: object, ms: number, due: () => void, start: StartTimer = startTimer) {
    const dueAt = runningTime() - heldMs(owner) + ms
    let excusedMs = heldMs(owner) + skippedTime()
    const check = (): void => {
      if (this.#timer === undefined) return
      if (isHeld(owner)) return void states?.get(owner)?.released.promise.then(check)
      if (heldMs(owner) + skippedTime() === excusedMs) return due()
      excusedMs = heldMs(owner) + skippedTime()
      this.#timer = start(Math.max(0, dueAt + heldMs(owner) - runningTime()), check)
    }
    this.#timer = start(ms, check)
  }

  stop(): void {
    stopTimer(this.#timer)
    this.#timer = undefined
  }
}
