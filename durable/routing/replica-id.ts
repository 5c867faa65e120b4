import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'

/** One incarnation of a replica. */
export interface ReplicaId {
  readonly peerId: string
  readonly inc: number
}

/** Each actor's last known incarnation. A stopping actor has no record, but still commits its last steps. */
const lastIncarnations = new WeakMap<ActorRuntime['discovery'], number>()

/** Returns this actor's id as it is now. Its incarnation can grow while it runs. */
export function ownReplicaId({ self, discovery }: ActorRuntime): ReplicaId {
  const inc = discovery.state.registry.get(self.id)?.inc ?? lastIncarnations.get(discovery) ?? 0
  lastIncarnations.set(discovery, inc)
  return { peerId: self.id, inc }
}

export function isSameReplica(a: ReplicaId | undefined, b: ReplicaId): boolean {
  return a?.peerId === b.peerId && a.inc === b.inc
}
