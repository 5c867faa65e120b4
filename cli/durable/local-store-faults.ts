// The part of `greenroom health` that concerns stores. It asks only actors of this machine.
import { showRef, visible } from '../kit/output/text.ts'
import type { ActorRef } from '../../index.ts'
import type { ActorVitals, MemberSnapshot } from '../../observe.ts'
import { askAll } from '../../nursery/inspect/ask-all.ts'
import { type EntityReplica, entityReplicas, type StoreFault } from './store-faults.ts'
import { storeReport } from './store-report.ts'

/** An actor of this machine that cannot serve its entities, as `health --json` prints it. */
export interface LocalStoreFault extends ActorRef {
  /** The peer id of its root. */
  readonly root: string
  readonly kinds: readonly string[]
  readonly fault: StoreFault
  /** Its own explanation, or null if it gave none. */
  readonly problem: string | null
  /** Whether another replica of one of its kinds has the store that it lacks. A restart may then help. */
  readonly worksElsewhere: boolean
}

/**
 * @param actors all actors of the mesh, as a local root sees them
 * @param localRoots the peer ids of this machine's roots
 */
export async function localStoreFaults(
  actors: readonly MemberSnapshot[],
  localRoots: ReadonlySet<string>,
  readVitals: (actor: MemberSnapshot) => Promise<ActorVitals>,
): Promise<LocalStoreFault[]> {
  const replicas = entityReplicas(actors)
  const working = replicas.filter(({ storeGroup, status }) => storeGroup !== undefined && status === 'up')
  const workingKinds = new Set(working.flatMap(({ kinds }) => kinds))
  const faulty = replicas.filter(({ fault, root }) => fault !== undefined && localRoots.has(root))
  // The fault is known from the actor's discovery record, so a silent actor is still listed, without a reason.
  const answers = await askAll(faulty, async (replica: EntityReplica) => storeReport(await readVitals(replica)))
  return answers.map(({ actor: { name, id, root, kinds, fault }, value }) => ({
    name,
    id,
    root,
    kinds,
    fault: fault!,
    problem: value?.problem ?? null,
    worksElsewhere: fault === 'unusable' && kinds.some((kind) => workingKinds.has(kind)),
  }))
}

export function showStoreFault(faulty: LocalStoreFault): string {
  const { fault, problem, worksElsewhere } = faulty
  const reason = problem === null ? "'greenroom doctor' says more" : visible(problem)
  if (fault === 'mismatch') return `${showRef(faulty)} and another replica have different stores: ${reason}`
  const others = worksElsewhere ? 'although another replica can' : 'and no other replica can'
  return `${showRef(faulty)} cannot use its store, ${others}: ${reason}`
}
