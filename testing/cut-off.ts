import { InvalidArgument } from '../node/errors/errors.ts'
import { delayInput } from '../node/network/libp2p-internals/transport-input.ts'
import { outsideScopes } from '../node/scopes/cancel-scope.ts'
import type { ActorRuntime } from '../nursery/runtime/actor-runtime.ts'
import { LiveActor, runningActors, type TestActor } from './test-actor.ts'

/** The actors on both sides of the current partition. */
let partitioned: readonly ActorRuntime[] | undefined

/**
 * Partitions a test mesh: the given roots and their descendants on one side, the other running actors on the other.
 * Connections stay open but deliver nothing, and new ones fail. Actors that start later reach both sides. Disposing of
 * the result heals the partition.
 *
 * To let a lease expire meanwhile, call `fakeClock({ mesh: true })` before you open the test mesh.
 *
 * @throws InvalidArgument when an argument is not a test actor, or there is a partition already
 * @example
 * ```ts
 * using _partition = cutOff(holder)
 * await clock.advance(20_000) // the others may now take its claims
 * ```
 */
export function cutOff(...actors: readonly TestActor[]): Disposable {
  if (actors.length === 0 || !actors.every((actor) => actor instanceof LiveActor))
    throw new InvalidArgument('cutOff() takes one or more actors of a test mesh')
  const all = [...runningActors]
  if (all.some((runtime) => partitioned?.includes(runtime)))
    throw new InvalidArgument('there is a partition already: dispose of that one first')
  partitioned = all
  const forget = (): void => {
    partitioned = undefined
  }
  const undo: (() => void)[] = [forget]
  const sides = new Map(all.map(({ self, root }) => [self.id, actors.some(({ id }) => id === root)]))
  for (const { self, network } of all) {
    const isAcross = (peer: string): boolean => sides.get(peer) === !sides.get(self.id)
    const unwatch = network.eachConnection((connection) => {
      if (isAcross(connection.remotePeer.toString())) undo.push(delayInput(connection, Infinity))
    })
    // Peers are let in again before the held input is delivered.
    undo.unshift(network.refusePeers(isAcross), unwatch)
  }
  return {
    [Symbol.dispose]: () => {
      for (const step of undo.splice(0)) outsideScopes(step)
    },
  }
}
