// Every actor loads this file, so it imports only the type of a replica.
import { InvalidArgument } from '../../node/errors/errors.ts'
import { currentRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { RuntimeState } from '../../nursery/runtime/runtime-state.ts'
import type { Replica } from './replica.ts'

/** Set in an actor that serves entities. */
export const replicaState: RuntimeState<Replica> = new RuntimeState()

/** Returns the current actor's replica. @throws InvalidArgument if it has none yet */
export function replicaHere(): Replica {
  const runtime = currentRuntime()
  const replica = replicaState.of(runtime)
  if (replica !== undefined) return replica
  throw new InvalidArgument(`${runtime.self.name} has not opened its store yet: call it with a key`)
}
