import { moveOnAfter } from '../../index.ts'
import { currentScope, untilCancelled } from '../../node/scopes/cancel-scope.ts'

/** Wakes one waiting loop. A wake-up between two waits is remembered. */
export class Wakeup {
  #isSet = false
  #resolve: () => void = () => {}

  set(): void {
    this.#isSet = true
    this.#resolve()
  }

  /** Waits for `set`, for at most `ms` if given. A cancel point. */
  async wait(ms?: number): Promise<void> {
    if (ms !== undefined) return void (await moveOnAfter(ms, async () => await this.wait()))
    currentScope().throwIfCancelled()
    if (!this.#isSet) await untilCancelled(currentScope(), new Promise<void>((resolve) => (this.#resolve = resolve)))
    this.#isSet = false
  }
}
