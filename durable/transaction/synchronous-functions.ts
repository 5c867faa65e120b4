/**
 * Learns from their runs which functions are synchronous. Those can be run again on a newer row, so they may start on
 * one that is cached or not yet durable. Any other counts as async: it may act on the world, which no refusal undoes.
 *
 * The keyword `async` would not tell, because `(self) => charge(self)` lacks it.
 */
export class SynchronousFunctions {
  readonly #isSynchronous = new WeakMap<object, boolean>()

  /** Whether a function has returned before, and never a promise. */
  has(fn: object | undefined): boolean {
    return fn !== undefined && this.#isSynchronous.get(fn) === true
  }

  recordReturn(fn: object, isPromise: boolean): void {
    if (isPromise || !this.#isSynchronous.has(fn)) this.#isSynchronous.set(fn, !isPromise)
  }
}
