// What a rollback does to the variables.
import { randomBytes } from 'node:crypto'
import { derivedId } from '../policy/merge-variables.ts'
import type { VariableStamps } from '../policy/plan.ts'
import { changedNames, restamp } from '../policy/variable-stamps.ts'
import { type Ordered, type Variables, withVariableList } from '../records/deployment.ts'
import type { Deployment } from '../status/merged-deployment.ts'
import { currentVariables, stampsOf, valuesOf } from './current-variables.ts'
import type { MeshAccess } from './hosts.ts'
import { RolloutError } from './rollout-error.ts'

export interface RollbackVariables {
  /** The names of those that the rollback changes, adds or removes. */
  readonly changed: readonly string[]
  /** False if the command may not read the values. `changed` then has all that may differ. */
  readonly isExact: boolean
  /** For the rollout. @param stamp its own */
  stampsAt(stamp: number): VariableStamps
  /** The values that the hosts need, if the rollback keeps the current ones. */
  readonly values?: Variables
  /** The release that a host runs in place of a kept one. */
  apply(release: Ordered): Ordered
}

/** For a rollback that restores the target's variables. */
export async function restoredVariables(
  target: Ordered,
  deployment: Deployment,
  mesh: MeshAccess,
): Promise<RollbackVariables> {
  const { changed, isExact } = await compare(target, deployment, mesh)
  const stampsAt = (stamp: number): VariableStamps => restamp(stampsOf(deployment.latest), changed, stamp)
  return { changed, isExact, stampsAt, apply: (release) => release }
}

/** For a rollback that keeps the current variables. The old code with them is a new release. @throws RolloutError */
export async function keptVariables(deployment: Deployment, mesh: MeshAccess): Promise<RollbackVariables> {
  const { values, stamps, areLatest } = await currentVariables(deployment, mesh)
  const listed = areLatest
    ? deployment.latest?.settings?.variables
    : { id: randomBytes(8).toString('hex'), names: values.map(([name]) => name) }
  const apply = (release: Ordered): Ordered =>
    release.settings?.variables?.id === listed?.id
      ? release
      : withVariableList(release, derivedId(release.id, listed?.id ?? ''), listed)
  return { changed: [], isExact: true, stampsAt: () => stamps, values, apply }
}

async function compare(
  target: Ordered,
  deployment: Deployment,
  mesh: MeshAccess,
): Promise<Pick<RollbackVariables, 'changed' | 'isExact'>> {
  const [now, then] = [deployment.latest?.settings?.variables, target.settings?.variables]
  if (now?.id === then?.id) return { changed: [], isExact: true }
  try {
    const [values, earlier] = [
      await valuesOf(deployment.latest, deployment, mesh),
      await valuesOf(target, deployment, mesh),
    ]
    return { changed: changedNames(values, earlier), isExact: true }
  } catch (error) {
    // A rollback needs neither the right `code` nor an answer from that host.
    if (!(error instanceof RolloutError)) throw error
    return { changed: [...new Set([...(now?.names ?? []), ...(then?.names ?? [])])].toSorted(), isExact: false }
  }
}
