import { ActorDied, RemoteActorError } from '../../node/errors/errors.ts'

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
