import { hostIdIn } from '../../discovery/records/instance-group.ts'
import { groupOfKind } from '../../discovery/records/overflow.ts'
import { showName } from '../../node/actor/show-name.ts'
import { askAll, unanswered } from '../../nursery/inspect/ask-all.ts'
import { ask } from '../../rpc/functions/define-builtin.ts'
import { DEPLOYMENT_NAME } from '../builtins.ts'
import { includesHost } from '../policy/placement.ts'
import type { HostRef } from '../policy/plan.ts'
import { lacksBuiltin } from '../records/lacks-builtin.ts'
import type { MeshAccess } from './hosts.ts'

/** Names the hosts of a rollout that have replicas, but are too old for the whole check of open runs. */
export async function runCheckWarning(mesh: MeshAccess, targets: readonly HostRef[]): Promise<string | undefined> {
  const members = mesh.members()
  const replicas = members.filter(({ modules, groups }) => modules.some((kind) => groups.includes(groupOfKind(kind))))
  const roots = new Set(replicas.map(({ root }) => root))
  const hosts = new Set(members.filter(({ id }) => roots.has(id)).map(({ id, groups }) => hostIdIn(groups) ?? id))
  const asked = members.filter((member) => hosts.has(member.id) && includesHost(targets, member))
  const answers = await askAll(asked, async (host) => await ask(mesh.portal(host), DEPLOYMENT_NAME))
  // The rollout reports every other failure.
  const old = unanswered(answers).filter(({ error }) => lacksBuiltin(error))
  if (old.length === 0) return undefined
  const names = old.map(({ actor }) => showName(actor)).join(', ')
  return `warning: ${names} cannot check open runs in a rollback, notice a lost workflow, or follow --ignore-runs: upgrade greenroom there`
}
