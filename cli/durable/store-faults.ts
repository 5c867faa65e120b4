// Finds store faults in the actors' discovery records. A replica is in its store's discovery group only while it can use it.
import { isStoreGroup, servedKinds } from '../kit/output/entity-groups.ts'
import type { MemberSnapshot } from '../../observe.ts'

/** `unusable`: the replica cannot use its store now. `mismatch`: another replica of one of its kinds has another store. */
export type StoreFault = 'unusable' | 'mismatch'

/** An actor that serves entities. */
export interface EntityReplica extends MemberSnapshot {
  readonly kinds: readonly string[]
  /** The group of its store, while it can use that. */
  readonly storeGroup: string | undefined
  readonly fault: StoreFault | undefined
}

/** The actors that serve entities, in their order. @param actors all actors of the mesh */
export function entityReplicas(actors: readonly MemberSnapshot[]): EntityReplica[] {
  const replicas = actors
    .map((actor) => ({ ...actor, kinds: servedKinds(actor), storeGroup: actor.groups.find(isStoreGroup) }))
    .filter(({ kinds }) => kinds.length > 0)
  const splitKinds = kindsWithSeveralStores(replicas)
  return replicas.map((replica): EntityReplica => {
    if (replica.storeGroup === undefined) return { ...replica, fault: 'unusable' }
    return { ...replica, fault: replica.kinds.some((kind) => splitKinds.has(kind)) ? 'mismatch' : undefined }
  })
}

function kindsWithSeveralStores(replicas: readonly Omit<EntityReplica, 'fault'>[]): Set<string> {
  const firstStores = new Map<string, string>()
  const split = new Set<string>()
  for (const { kinds, storeGroup } of replicas) {
    if (storeGroup === undefined) continue
    for (const kind of kinds) {
      if (firstStores.getOrInsert(kind, storeGroup) !== storeGroup) split.add(kind)
    }
  }
  return split
}
