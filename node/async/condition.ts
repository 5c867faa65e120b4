/** A condition variable. All waiters share one promise. */
export class Condition {
  #change: PromiseWithResolvers<void> | undefined

  /** Resolves once `holds` returns true. It is asked now and after each {@link notify}. */
  async until(holds: () => boolean): Promise<void> {
    while (!holds()) {
      this.#change ??= Promise.withResolvers()
      await this.#change.promise
    }
  }

  notify(): void {
    this.#change?.resolve()
    this.#change = undefined
  }
}
