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

/**
 * Release 0.1.0 does not mark its refusals. If the error says that the called function is missing, this asks the callee
 * for its functions, and marks the error if that is true. Never rejects, and returns no promise if there is nothing to ask.
 */
export function confirmRefusal(
  error: unknown,
  functionId: string,
  callee: { describe(): Promise<readonly { readonly id: string }[]> },
): Promise<void> | undefined {
  if (!(error instanceof RemoteActorError) || refusals.has(error) || error.path.length > 1) return undefined
  if (!(error.cause instanceof NotExposed && error.cause.functionName === functionId)) return undefined
  return callee.describe().then(
    (served) => {
      if (served.every(({ id }) => id !== functionId)) refusals.add(error)
    },
    () => {},
  )
}

/** Whether a call failed because the actor is shutting down. */
export function isStopping(error: unknown): boolean {
  return error instanceof RemoteActorError && error.cause instanceof Cancelled
}
