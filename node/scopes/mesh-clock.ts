import type { ClockTimer } from './clock.ts'

/*
 * Mesh time drives leases, heartbeats, failure detection and redials. It is real time unless a test skips some, which
 * it must do for all actors together. Stop these timers with `stopTimer`.
 */

export type MeshTimer = NodeJS.Timeout | ClockTimer

/** A test's replacement for mesh time. */
export interface MeshClock {
  /** Converts a reading of `performance.now()`. */
  timeAt(realMs: number): number
  start(ms: number, due: () => void, repeats: boolean): ClockTimer
}

let clock: MeshClock | undefined

/** Monotonic mesh time in milliseconds. @param realMs a reading of `performance.now()` */
export function meshTime(realMs: number = performance.now()): number {
  return clock === undefined ? realMs : clock.timeAt(realMs)
}

export function startMeshTimer(ms: number, due: () => void): MeshTimer {
  return clock === undefined ? setTimeout(due, ms) : clock.start(ms, due, false)
}

export function startMeshInterval(ms: number, due: () => void): MeshTimer {
  return clock === undefined ? setInterval(due, ms) : clock.start(ms, due, true)
}

/** Replaces mesh time for good: going back to real time would extend the leases of running actors. */
export function useMeshClock(other: MeshClock): void {
  clock = other
}
