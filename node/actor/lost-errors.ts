// Logs the errors of other actors that no caller will see.
import { ActorDied, type Cancelled, describeError, RemoteActorError } from '../errors/errors.ts'
import { isError, isObject } from '../errors/is-error.ts'
import { atBlockEnd } from '../scopes/block-ends.ts'
import { type CancelScope, currentScope } from '../scopes/cancel-scope.ts'
import { consistsOf, isAnyCancellationError, partsOf } from '../scopes/cancellation-errors.ts'
import { warnOften } from './warn-rarely.ts'

const logged = new WeakSet<object>()

/**
 * Logs an error once, as a warning of the actor that owns the scope.
 *
 * @param what says what has failed, and why no caller sees it
 */
export function logLostError(what: string, error: unknown, scope: CancelScope = currentScope()): void {
  if (isObject(error)) {
    if (logged.has(error)) return
    logged.add(error)
  }
  scope.run(warnOften, scope.top, 'rpc', `${what}: ${describeError(error)}`)
}

/** Logs the error of a clean-up, unless the cancelled block throws it. `Promise.all` passes on only the first error. */
export function logUnlessThrown(what: string, error: unknown, reason: Cancelled, scope: CancelScope): void {
  atBlockEnd(reason, (thrown) => {
    if (!includes(thrown, error)) logLostError(what, error, scope)
  })
}

/** Whether a called function has thrown an error of its own, and has not only passed on a cancel or a death. */
export function isOwnFailure(error: unknown): boolean {
  if (!(error instanceof RemoteActorError)) return false
  const isEcho = (one: unknown): boolean =>
    one instanceof ActorDied || isAnyCancellationError(one instanceof RemoteActorError ? one.cause : one)
  return !consistsOf(error.cause, isEcho)
}

/** Whether a thrown value is the error, or has it among its causes and parts. */
function includes(thrown: unknown, error: unknown): boolean {
  // A Set iterates over later additions too, and stops cycles.
  const found = new Set([thrown])
  for (const one of found) {
    if (isError(one)) found.add(one.cause)
    for (const part of partsOf(one)) found.add(part)
  }
  return found.has(error)
}
