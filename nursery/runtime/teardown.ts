import { areaLog } from '../../node/actor/log.ts'
import { MAX_TIMEOUT_MS } from '../../node/scopes/timeouts.ts'
import { HoldableTimer, SHUTDOWN, startRealTimer } from '../../node/scopes/holds.ts'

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
        await atMost(STOP_TIMEOUT_MS, step())
      } catch (error) {
        areaLog('nursery').warn('clean-up failed while the actor stopped', error)
      }
    }
  }
}

/** Waits for `work` for at most `ms` milliseconds. A timeout neither throws nor cancels the work. */
export async function atMost(ms: number, work: unknown): Promise<void> {
  const over = Promise.withResolvers<void>()
  const timer = new HoldableTimer(SHUTDOWN, Math.min(ms, MAX_TIMEOUT_MS), over.resolve, startRealTimer)
  try {
    await Promise.race([work, over.promise])
  } finally {
    timer.stop()
  }
}
