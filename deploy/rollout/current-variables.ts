import { type Ordered, type Release, releasesOf } from '../records/deployment.ts'
import { spreads, type VariableStamps } from '../policy/plan.ts'
import { changedNames, hasNews, mergeVariables, type StampedVariables } from '../policy/variable-stamps.ts'
import type { Deployment } from '../status/merged-deployment.ts'
import { askVariables, type MeshAccess } from './hosts.ts'

/**
 * The variables that the next release inherits: those of the latest one, and any newer ones that another host runs with.
 * Hosts merge those by themselves, but a command may come first.
 *
 * @throws RolloutError, as for lack of the right `code`
 */
export async function currentVariables(
  deployment: Deployment,
  mesh: MeshAccess,
): Promise<StampedVariables & { readonly areLatest: boolean }> {
  const { latest, records } = deployment
  const ofLatest = await valuesOf(latest, deployment, mesh)
  let current = { values: ofLatest, stamps: stampsOf(latest) }
  for (const { current: release } of records.map(({ status }) => status)) {
    const { rollout } = release ?? {}
    if (rollout === undefined || !spreads(rollout) || !hasNews(rollout.variableStamps, current.stamps)) continue
    current = mergeVariables(current, { values: await valuesOf(release, deployment, mesh), stamps: stampsOf(release) })
  }
  return { ...current, areLatest: changedNames(current.values, ofLatest).length === 0 }
}

/** A rollout without stamps may have set any variable. */
export function stampsOf(release: Release | undefined): VariableStamps {
  return release?.rollout.variableStamps ?? { all: release?.rollout.stamp ?? 0, names: [] }
}

/** @throws RolloutError */
export async function valuesOf(
  release: Ordered | undefined,
  { name, records }: Deployment,
  mesh: MeshAccess,
): Promise<StampedVariables['values']> {
  const id = release?.settings?.variables?.id
  if (id === undefined) return []
  const { host } = records.find(({ status }) => releasesOf(status).some((one) => one.settings?.variables?.id === id))!
  return await askVariables(mesh, host, name, id)
}
