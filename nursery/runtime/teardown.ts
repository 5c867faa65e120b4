import { areaLog } from '../../node/actor/log.ts'
import { waitAtMost } from '../../node/async/wait-at-most.ts'
import { startRealTimer, type StartTimer } from '../../node/scopes/clock.ts'
import { MAX_TIMEOUT_MS } from '../../node/scopes/timeouts.ts'
import { HoldableTimer, SHUTDOWN } from '../../node/scopes/holds.ts'

/** Milliseconds that a stopping root waits for calls in progress, and that any actor waits for one teardown step. */
export const STOP_TIMEOUT_MS = 1_000

/** A stack of clean-up steps. */
export class Teardown {
  readonly #steps: (() => unknown)[] = []

  add(step: () => unknown): void {
    this.#steps.push(step)
  }

  /** Runs each step once, newest first. A step that throws or exceeds {@link STOP_TIMEOUT_MS} does not hold up the rest. */
  async run(): Promise<void> {
    for (const step of this.#steps.splice(0).reverse()) {
      try {
        await holdableWait(STOP_TIMEOUT_MS, step())
      } catch (error) {
        areaLog('nursery').warn('clean-up failed while the actor stopped', error)
      }
    }
  }
}

/** {@link waitAtMost} in real time, without the time in which a debugger holds this actor's shutdown. */
export async function holdableWait(ms: number, work: unknown): Promise<void> {
  const timer: StartTimer = (after, due) => new HoldableTimer(SHUTDOWN, after, due, startRealTimer)
  await waitAtMost(Math.min(ms, MAX_TIMEOUT_MS), work, { timer })
}
