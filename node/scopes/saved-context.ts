import { AsyncResource } from 'node:async_hooks'

const RESOURCE_TYPE = 'greenroom'

/**
 * The values of every `AsyncLocalStorage` at the time of its creation. Keep one with a user's callback that may be
 * called from another request's stack.
 */
export class SavedContext {
  readonly #resource = new AsyncResource(RESOURCE_TYPE)

  /**
   * Runs a function in a copy of the context. Without the copy, `enterWith` would change the saved values under
   * `--no-async-context-frame`.
   */
  run<T>(body: () => T): T {
    return this.#resource.runInAsyncScope(copyContext).runInAsyncScope(body)
  }
}

/** Runs a function in a copy of the current context, so that its `enterWith` does not reach the code after it. */
export function inContextCopy<T>(body: () => T): T {
  return copyContext().runInAsyncScope(body)
}

function copyContext(): AsyncResource {
  return new AsyncResource(RESOURCE_TYPE)
}
