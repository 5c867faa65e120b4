import type { Discovery } from '../../discovery/shell/discovery.ts'
import type { ActorEvent } from '../../node/actor/actor-events.ts'
import { CancelScope, currentScope } from '../../node/scopes/cancel-scope.ts'
import { InvalidArgument } from '../../node/errors/errors.ts'
import { LoopTimer } from '../../node/scopes/loop-timer.ts'
import { builtinId } from '../../rpc/functions/builtins.ts'
import type { Rpc } from '../../rpc/rpc.ts'
import { isRef, readObserved } from '../events/observed.ts'

/** Roots that remember who has ended another one, and why. */
export const MAX_WITNESSES = 3
/** Milliseconds that they are waited for, at most, by a root that is about to end. */
export const WITNESS_MS = 200

/** An act that ends a root would be forgotten with it: a child has a parent that remembers, a root has other roots. */
export async function tellWitnesses(rpc: Rpc, discovery: Discovery, act: ActorEvent): Promise<void> {
  // the oldest stay longest
  const others = discovery.state.registry.elders().filter(({ peerId }) => peerId !== discovery.self.id)
  const tell = async (): Promise<unknown> =>
    await Promise.allSettled(
      others
        .slice(0, MAX_WITNESSES)
        .map(
          async ({ name, peerId: id, addrs: addresses }) =>
            await rpc.portal({ name, id, addresses }).call(builtinId('witness'), act),
        ),
    )
  const late = Promise.withResolvers<void>()
  const timer = new LoopTimer(WITNESS_MS, late.resolve)
  // the actor's own scope is about to be cancelled
  await CancelScope.beside(currentScope()).run(async () => await Promise.race([tell(), late.promise]))
  timer.stop()
}

/** What a root tells of its own end, and nothing else of it. @throws InvalidArgument when it is something else */
export function readWitnessed(peer: string, told: unknown): ActorEvent {
  const item = readObserved({ event: told })
  const event = item !== undefined && 'event' in item ? item.event : undefined
  const isEnd = event?.type === 'act' && (event.act === 'cancel' || event.act === 'kill') && isRef(event.by)
  if (!isEnd || event.actor.id !== peer || event.target.id !== peer)
    throw new InvalidArgument('a root tells who has ended it, and of nobody else')
  const { at, seq, act, by, why } = event
  const target = { name: event.actor.name, id: peer }
  const { name, id, observer } = by
  return {
    at,
    actor: target,
    seq,
    type: 'act',
    act,
    by: { name, id, observer: observer === true },
    target,
    ...(why === undefined ? {} : { why }),
  }
}
