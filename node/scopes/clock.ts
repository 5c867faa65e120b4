/** A timer of a fake clock. */
export interface ClockTimer {
  stop(): void
}

/** The time source for sleeps, timeouts, deadlines and restarts. Network waits always use real time. */
export interface Clock {
  /** Monotonic milliseconds. */
  now(): number
  /** Calls back once after some milliseconds, unless the timer is stopped before. */
  start(ms: number, due: () => void): ClockTimer
}

let clock: Clock | undefined

/** Returns `performance.now()`, or the time of the installed fake clock. */
export function now(): number {
  return clock === undefined ? performance.now() : clock.now()
}

export function startTimer(ms: number, due: () => void): NodeJS.Timeout | ClockTimer {
  return clock === undefined ? setTimeout(due, ms) : clock.start(ms, due)
}

export function stopTimer(timer: NodeJS.Timeout | ClockTimer | undefined): void {
  if (timer !== undefined && 'stop' in timer) timer.stop()
  else clearTimeout(timer)
}

/** Installs a fake clock. Returns a function that removes it, or undefined if one is already installed. */
export function useClock(other: Clock): (() => void) | undefined {
  if (clock !== undefined) return undefined
  clock = other
  return () => {
    clock = undefined
  }
}
