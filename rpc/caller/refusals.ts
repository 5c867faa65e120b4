import { ActorDied, Cancelled, NotExposed, NotGranted, RemoteActorError } from '../../node/errors/errors.ts'

const refusals = new WeakSet<RemoteActorError>()

/** Records that the callee failed a call without starting its function. */
export function noteRefusal(failure: RemoteActorError): void {
  refusals.add(failure)
}

/**
 * Whether a call that failed with this error certainly did not start. The error's class cannot tell: a function that has
 * run may pass on the refusal of a call of its own.
 */
export function wasRefused(error: unknown): boolean {
  return error instanceof RemoteActorError ? refusals.has(error) : error instanceof ActorDied && !error.mayHaveRun
}

/** Whether the callee refused a call because it lacks the function, or the caller lacks the grant for it. */
export function refusesFunction(error: unknown): boolean {
  if (!(error instanceof RemoteActorError && refusals.has(error))) return false
  return error.cause instanceof NotExposed || error.cause instanceof NotGranted
}

/** Whether a call failed because the actor is shutting down. */
export function isStopping(error: unknown): boolean {
  return error instanceof RemoteActorError && error.cause instanceof Cancelled
}
