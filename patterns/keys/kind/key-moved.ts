import { showKey } from '../../../node/actor/show-key.ts'
import { GreenroomError, RemoteActorError } from '../../../node/errors/errors.ts'
import { pathOf } from './kind.ts'

/** @param what what has become of the call or the stream, with the cure */
export function keyMoved(kind: string, key: string, what: string): GreenroomError {
  const error = new GreenroomError(
    'KEY_MOVED',
    `the key ${showKey(key)} of '${kind}' has closed at its owner, so ${what}`,
  )
  return Object.assign(error, { path: pathOf(kind, key) })
}

/** Returns the owner's `KEY_MOVED` for this key. That of another key is a function's own error. */
export function findKeyMoved(error: unknown, path: string): GreenroomError | undefined {
  const cause = error instanceof RemoteActorError ? error.cause : undefined
  const isMoved = cause instanceof GreenroomError && cause.code === 'KEY_MOVED' && Reflect.get(cause, 'path') === path
  return isMoved ? cause : undefined
}
