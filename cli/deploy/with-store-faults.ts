import type { MemberSnapshot } from '../../observe.ts'
import { entityReplicas, type StoreFault } from '../durable/store-faults.ts'
import type { DeploymentRow } from '../../deploy/status/deployment-rows.ts'

/** Marks the rows whose actor, or a descendant of it, lacks its store. The actors' records tell that, not the hosts. */
export function withStoreFaults(rows: readonly DeploymentRow[], actors: readonly MemberSnapshot[]): DeploymentRow[] {
  const parents = new Map(actors.map(({ id, parent }) => [id, parent]))
  const faults = new Map<string | null, StoreFault>()
  for (const member of entityReplicas(actors)) {
    if (member.fault === undefined) continue
    for (let id: string | null = member.id; id !== null && !faults.has(id); id = parents.get(id) ?? null)
      faults.set(id, member.fault)
  }
  return rows.map((row) => ({ ...row, storeFault: faults.get(row.actor) ?? null }))
}
