import { type ActorRef, GreenroomError } from '../../node/errors/errors.ts'
import { refOf } from '../../nursery/events/observed.ts'

const triedRoots = new WeakMap<GreenroomError, readonly ActorRef[]>()

/** Records which roots did not answer, in the error of an observer that finds no gate. */
export function withRootsTried(error: GreenroomError, tried: readonly ActorRef[]): GreenroomError {
  triedRoots.set(error, tried.map(refOf))
  return error
}

/** The roots that did not answer, if the error came from {@link withRootsTried}. */
export function rootsTriedIn(error: unknown): readonly ActorRef[] | undefined {
  return error instanceof GreenroomError ? triedRoots.get(error) : undefined
}
