import { moveOnAfter } from '../../../index.ts'
import { AsyncQueue } from '../../../node/async/async-queue.ts'
import { currentScope } from '../../../node/scopes/cancel-scope.ts'

/** Wakes one waiting loop. A wake-up between two waits is remembered. */
export class Wakeup {
  readonly #wakeups = new AsyncQueue<void>({ maxItems: 1 }, 'drop-oldest')

  set(): void {
    this.#wakeups.push()
  }

  /** Waits for `set`, for at most `ms` if given. A cancel point. */
  async wait(ms?: number): Promise<void> {
    if (ms !== undefined) {
      await moveOnAfter(ms, async () => await this.wait())
      return
    }
    currentScope().throwIfCancelled()
    await this.#wakeups.wait()
    this.#wakeups.take()
  }
}
