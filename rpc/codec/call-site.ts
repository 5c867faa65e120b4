import { DeadlineExceeded, RemoteActorError } from '../../node/errors/errors.ts'

/**
 * Replaces the stack of a remote or timeout error with that of the awaiting code. Other errors may be shared by several
 * calls and stay unchanged.
 *
 * These errors are created in socket or timer events, whose stacks show no user code. Call this while the rejection
 * propagates: V8 then finds the awaiting functions (https://v8.dev/blog/fast-async), and successful calls pay nothing.
 */
export function atCallSite(error: unknown): unknown {
  if (isPerCallError(error)) Error.captureStackTrace(error, atCallSite)
  return error
}

/** Whether this error instance belongs to a single call. */
export function isPerCallError(error: unknown): error is RemoteActorError | DeadlineExceeded {
  return error instanceof RemoteActorError || error instanceof DeadlineExceeded
}
