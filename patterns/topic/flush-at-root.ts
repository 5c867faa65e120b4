import { GreenroomError, RemoteActorError } from '../../node/errors/errors.ts'

/** Waits for a flush that a root does for its caller. `NOT_DELIVERED` is thrown as it would be in the root. */
export async function flushAtRoot<T>(call: Promise<T>): Promise<T> {
  try {
    return await call
  } catch (error) {
    const cause = error instanceof RemoteActorError ? error.cause : undefined
    throw isNotDelivered(cause) ? new GreenroomError('NOT_DELIVERED', cause.message) : error
  }
}

/** Rethrows other errors. It is for a flush that the user has not asked for: the root has logged the cause. */
export function unlessNotDelivered(error: unknown): void {
  if (!isNotDelivered(error)) throw error
}

function isNotDelivered(error: unknown): error is Error {
  return error instanceof Error && (error as { code?: unknown }).code === 'NOT_DELIVERED'
}
