import { Cancelled } from '../../node/errors/errors.ts'
import { CancelScope } from '../../node/scopes/cancel-scope.ts'

/** The calls of one portal, which are cancelled and awaited together. */
export class CallGroup extends CancelScope {
  #active = 0
  #idle: PromiseWithResolvers<void> | undefined

  enter(): void {
    this.#active += 1
  }

  leave(): void {
    this.#active -= 1
    if (this.#active > 0 || this.#idle === undefined) return
    this.#idle.resolve()
    this.#idle = undefined
  }

  /** Counts a call as active until the returned function is called, which also closes its scope. */
  track(scope: CancelScope): () => void {
    this.enter()
    return () => {
      scope.close()
      this.leave()
    }
  }

  /** Cancels the calls and waits for them to end. */
  async dispose(): Promise<void> {
    this.cancel(new Cancelled('the caller', 'the portal was disposed'))
    if (this.#active === 0) return
    this.#idle ??= Promise.withResolvers<void>()
    await this.#idle.promise
  }
}
