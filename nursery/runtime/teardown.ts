import { areaLog } from '../../node/actor/log.ts'
import { MAX_TIMEOUT_MS } from '../../node/scopes/timeouts.ts'

/**
 * Milliseconds that a root waits for calls it still serves, and for its own sockets, before it goes on without them.
 */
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

/** Waits for work, and no longer than so many milliseconds; the work goes on. */
export async function atMost(ms: number, work: unknown): Promise<void> {
  const over = Promise.withResolvers<void>()
  const timer = setTimeout(over.resolve, Math.min(ms, MAX_TIMEOUT_MS))
  try {
    await Promise.race([work, over.promise])
  } finally {
    clearTimeout(timer)
  }
}
