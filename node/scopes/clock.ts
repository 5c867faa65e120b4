import { LoopTimer } from './loop-timer.ts'

/** A timer of a fake clock. */
export interface ClockTimer {
  stop(): void
}

/** The time source for sleeps, timeouts, deadlines and restarts. Leases use `mesh-clock.ts`. */
export interface Clock {
  /** Monotonic milliseconds. */
  now(): number
  /** Milliseconds since 1970. */
  wallTime(): number
  /** Calls back once after some milliseconds, unless the timer is stopped before. */
  start(ms: number, due: () => void): ClockTimer
}

/** Starts a timer in one kind of time. {@link stopTimer} stops it. */
export type StartTimer = (ms: number, due: () => void) => NodeJS.Timeout | ClockTimer

let clock: Clock | undefined
const changeListeners = new Set<() => void>()

let skippedMs = 0
let skippedUntil = 0

/** The key of the global symbol through which a debugger calls {@link skipTime} in a paused thread. */
export const SKIP_TIME = 'greenroom.skipTime'

/** Milliseconds on a clock that all threads share. */
export function processTime(): number {
  return Number(process.hrtime.bigint()) / 1e6
}

/** Takes a debugger's pause, from a {@link processTime} until now, off the clock. Overlaps count once. */
function skipTime(since: number): void {
  const until = processTime()
  skippedMs += until - Math.max(since, skippedUntil)
  skippedUntil = until
}

export function exposeSkipTime(): void {
  Object.defineProperty(globalThis, Symbol.for(SKIP_TIME), { value: skipTime, configurable: true })
}

/** Milliseconds for which a debugger has paused this thread. */
export function skippedTime(): number {
  return skippedMs
}

/** `performance.now()` without a debugger's pauses. */
export function runningTime(): number {
  return performance.now() - skippedMs
}

/** Returns {@link runningTime}, or the time of the installed fake clock. */
export function now(): number {
  return clock === undefined ? runningTime() : clock.now()
}

/** `Date.now()`, or that time on the installed fake clock. */
export function wallTime(): number {
  return clock === undefined ? Date.now() : clock.wallTime()
}

export function isClockFaked(): boolean {
  return clock !== undefined
}

export function startTimer(ms: number, due: () => void): NodeJS.Timeout | ClockTimer {
  return clock === undefined ? setTimeout(due, ms) : clock.start(ms, due)
}

/** Starts a timer that a fake clock does not control. */
export function startRealTimer(ms: number, due: () => void): NodeJS.Timeout {
  return setTimeout(due, ms)
}

/** Like {@link startTimer}, but on the real clock it leaves out the time in which this event loop was blocked. */
export function startLoopTimer(ms: number, due: () => void): ClockTimer {
  return clock === undefined ? new LoopTimer(ms, due) : clock.start(ms, due)
}

export function stopTimer(timer: NodeJS.Timeout | ClockTimer | undefined): void {
  if (timer !== undefined && 'stop' in timer) timer.stop()
  else clearTimeout(timer)
}

/** Installs a fake clock. Returns a function that removes it, or undefined if one is already installed. */
export function useClock(other: Clock): (() => void) | undefined {
  if (clock !== undefined) return undefined
  setClock(other)
  return () => setClock(undefined)
}

/** Calls back after a fake clock is installed or removed. Returns a function that unsubscribes. */
export function onClockChange(listener: () => void): () => void {
  changeListeners.add(listener)
  return () => void changeListeners.delete(listener)
}

function setClock(other: Clock | undefined): void {
  clock = other
  for (const listener of changeListeners) listener()
}
