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

  /** Resolves when no call is active. */
  async idle(): Promise<void> {
    if (this.#active === 0) return
    this.#idle ??= Promise.withResolvers<void>()
    await this.#idle.promise
  }
}
