// No debugger holds a page's timers.
import { type ClockTimer, startTimer, stopTimer } from '../../node/scopes/clock.ts'

export function isHeld(): boolean {
  return false
}

export function afterHolds(_owner: object, deadline: number): number {
  return deadline
}

export function postpone(): undefined {}

export class HoldableTimer implements ClockTimer {
  readonly #timer: NodeJS.Timeout | ClockTimer

  constructor(_owner: object, ms: number, due: () => void, start: typeof startTimer = startTimer) {
    this.#timer = start(ms, due)
  }

  stop(): void {
    stopTimer(this.#timer)
  }
}
