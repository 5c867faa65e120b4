// Shared work: how it leaves the block of its first user.
import { actorScope, outsideScopes } from '../scopes/cancel-scope.ts'
import { checkBody } from '../scopes/timeouts.ts'

/**
 * Runs a function in the actor's own scope, and returns its result. Use it to start work that several requests share,
 * such as a timer, a connection or the load of a cache.
 *
 * The calling block's cancel and deadline do not reach that work, and no nursery waits for it. It is in no trace, has
 * no `currentUser()`, and each `AsyncLocalStorage` has its value of the actor's start. It is cancelled when the actor
 * stops. No cancel stops a plain timer, so clear that in `onExit`.
 *
 * @throws the function's error
 * @example
 * ```ts
 * let prices: Promise<Response> | undefined
 * export function loadPrices() {
 *   return (prices ??= detach(() => fetch(url, { signal: currentSignal() })))
 * }
 * ```
 */
export function detach<T>(body: () => T): T {
  checkBody('detach', body)
  const scope = actorScope()
  return outsideScopes(() => (scope === undefined ? body() : scope.run(body)))
}
