import { type ActorRef, GreenroomError } from '../../node/errors/errors.ts'
import { refOf } from '../events/observed.ts'

const triedRoots = new WeakMap<GreenroomError, readonly ActorRef[]>()

/** Makes the error of an observer that finds no gate. */
export function noRootAnswers(
  message: string,
  tried: readonly ActorRef[],
  cause: unknown,
  code: 'MESH_UNREACHABLE' | 'SECRET_CHANGED' = 'MESH_UNREACHABLE',
): GreenroomError {
  const error = new GreenroomError(code, message, { cause })
  triedRoots.set(error, tried.map(refOf))
  return error
}

/** The roots that did not answer, if the error is one of {@link noRootAnswers}. */
export function rootsTriedIn(error: unknown): readonly ActorRef[] | undefined {
  return error instanceof GreenroomError ? triedRoots.get(error) : undefined
}
