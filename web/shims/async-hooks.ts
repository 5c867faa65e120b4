/** The current store of each storage. The map is replaced and never changed, because resources keep it. */
let stores: ReadonlyMap<object, unknown> = new Map()

/**
 * Keeps a store only until the body returns or first awaits, because browsers cannot follow promises. Code that a page
 * shares must therefore pass its scope on explicitly after an `await`.
 */
export class AsyncLocalStorage<Store> {
  getStore(): Store | undefined {
    return stores.get(this) as Store | undefined
  }

  enterWith(store: Store): void {
    stores = new Map(stores).set(this, store)
  }

  run<T, Args extends unknown[]>(store: Store, body: (...args: Args) => T, ...args: Args): T {
    return new AsyncResource().runInAsyncScope(() => {
      this.enterWith(store)
      return body(...args)
    })
  }
}

/** Runs functions with the stores that were current at its creation. */
export class AsyncResource {
  readonly #stores = stores

  runInAsyncScope<T>(body: () => T): T {
    const outer = stores
    stores = this.#stores
    try {
      return body()
    } finally {
      stores = outer
    }
  }
}
