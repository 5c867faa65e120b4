/**
 * Keeps a store only until the body returns or first awaits, because browsers cannot follow promises. Code that a page
 * shares must therefore pass its scope on explicitly after an `await`.
 */
export class AsyncLocalStorage<Store> {
  #store: Store | undefined

  getStore(): Store | undefined {
    return this.#store
  }

  run<T, Args extends unknown[]>(store: Store, body: (...args: Args) => T, ...args: Args): T {
    const outer = this.#store
    this.#store = store
    try {
      return body(...args)
    } finally {
      this.#store = outer
    }
  }
}
