// Replaces node/actor/contain-failure.ts. A page cannot tell which work a body has begun, so only its signal aborts.
import { currentScope } from '../../node/scopes/cancel-scope.ts'

/** Cancels the caller's scope if the body throws. */
export async function containFailure<T>(what: string, body: () => T | Promise<T>): Promise<T> {
  const scope = currentScope()
  try {
    return await body()
  } catch (error) {
    scope.cancel(`${what} has thrown`)
    throw error
  }
}
