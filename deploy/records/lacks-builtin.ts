import { NotExposed, NotGranted, RemoteActorError } from '../../node/errors/errors.ts'

/** Whether a call failed because the peer's release is older than the built-in. */
export function lacksBuiltin(error: unknown): boolean {
  const cause = error instanceof RemoteActorError ? error.cause : undefined
  // A peer that requires grants knows no right for such a built-in, and refuses it as one for its own tree.
  return cause instanceof NotExposed || (cause instanceof NotGranted && cause.right === undefined)
}
