import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'

/** One incarnation of a replica. */
export interface ReplicaId {
  readonly peerId: string
  readonly inc: number
}

/** Returns this actor's id as it is now. Its incarnation can grow while it runs. */
export function ownReplicaId({ self, discovery }: ActorRuntime): ReplicaId {
  return { peerId: self.id, inc: discovery.state.registry.get(self.id)?.inc ?? 0 }
}

export function isSameReplica(a: ReplicaId | undefined, b: ReplicaId): boolean {
  return a?.peerId === b.peerId && a.inc === b.inc
}
