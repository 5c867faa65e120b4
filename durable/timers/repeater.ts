import { areaLog } from '../../node/actor/log.ts'
import { pause, waitAtMost } from '../../node/async/wait-at-most.ts'
import { describeError } from '../../node/errors/errors.ts'
import type { CancelScope } from '../../node/scopes/cancel-scope.ts'
import { startRealTimer } from '../../node/scopes/clock.ts'
import { ENTITY_POLL_MS } from '../entity/protocol.ts'

/** Repeats a task that uses the store, one run at a time. */
export class Repeater {
  readonly #task: () => Promise<number>
  #woken = Promise.withResolvers<void>()

  /** @param task returns the real milliseconds until its next run, or `Infinity` to wait for {@link wake} */
  constructor(task: () => Promise<number>) {
    this.#task = task
  }

  /** Runs until the scope is cancelled. */
  start(scope: CancelScope): void {
    // It ends only by that cancel.
    scope.run(async () => await this.#repeat(scope)).catch(() => {})
  }

  /** Has the task run at once, or again after its current run. */
  wake(): void {
    this.#woken.resolve()
  }

  async #repeat(scope: CancelScope): Promise<never> {
    const waiting = { timer: startRealTimer, scopes: [scope] }
    for (;;) {
      this.#woken = Promise.withResolvers()
      try {
        const ms = await this.#task()
        await waitAtMost(ms, this.#woken.promise, waiting)
      } catch (error) {
        scope.throwIfCancelled()
        // StoreHealth reports it.
        areaLog('store').debug(`timers wait for the store: ${describeError(error)}`)
        await pause(ENTITY_POLL_MS, waiting)
      }
    }
  }
}
