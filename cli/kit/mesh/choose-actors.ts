import type { MemberSnapshot } from '../../../observe.ts'
import { CommandError, EXIT } from '../command-error.ts'
import { type Condition, type Described, holds } from '../../../discovery/lookup/conditions.ts'
import { hostIdIn } from '../../../discovery/records/instance-group.ts'
import type { Output } from '../output/output.ts'
import { showRef, visible } from '../output/text.ts'
import { byId, instanceHost, type MembersById } from './instance-host.ts'

/** Whether an actor meets all conditions. In the tree of a deployed folder's instance, `root=` also matches the host. */
export function meets(where: readonly Condition[], actor: Described, members: MembersById): boolean {
  const rootName = members.get(actor.root)?.name ?? ''
  const host = instanceHost(actor.root, members)
  return where.every(
    (condition) =>
      holds([condition], actor, rootName) ||
      (host !== null && holds([condition], { ...actor, root: host.id }, host.name)),
  )
}

/** The candidates that meet all conditions. `members` has their roots. */
export function filterWhere(
  candidates: readonly MemberSnapshot[],
  where: readonly Condition[],
  members: readonly MemberSnapshot[] = candidates,
): MemberSnapshot[] {
  const known = byId(members)
  return candidates.filter((member) => meets(where, member, known))
}

/**
 * The targets of an action, which also reaches their descendants. So it leaves out an actor below another target.
 *
 * @param reach whether the action on a host also reaches the instances of its deployed folders
 * @throws CommandError `NO_SUCH_ACTOR` if none is left
 */
export function chooseTargets(
  candidates: readonly MemberSnapshot[],
  where: readonly Condition[],
  members: readonly MemberSnapshot[],
  reach: 'descendants' | 'descendants and instances',
): MemberSnapshot[] {
  const matching = filterWhere(candidates, where, members)
  if (matching.length === 0) throw noActorMatches(where, ', so nothing was done')
  const above = ({ parent, groups }: MemberSnapshot): string | undefined =>
    parent ?? (reach === 'descendants' ? undefined : hostIdIn(groups))
  const owners = new Map(members.map((member) => [member.id, above(member)]))
  const chosen = new Set(matching.map(({ id }) => id))
  return matching.filter(({ id }) => {
    // Records come from other actors, and may form a loop.
    const seen = new Set([id])
    for (let at = owners.get(id); at !== undefined && !seen.has(at); at = owners.get(at)) {
      if (chosen.has(at)) return false
      seen.add(at)
    }
    return true
  })
}

export function noActorMatches(where: readonly Condition[], outcome = ''): CommandError {
  const conditions = visible(where.map((condition) => condition.join('=')).join(','))
  const message = `no actor matches '${conditions}'${outcome}: 'greenroom actors' lists all`
  return new CommandError('NO_SUCH_ACTOR', EXIT.noActor, message, { candidates: [] })
}

/** Prints what `--dry-run` shows. @param act what would happen, as in `would be killed` */
export async function printTargets(targets: readonly MemberSnapshot[], act: string, output: Output): Promise<void> {
  if (output.json) return await output.document(targets.map(({ name, id }) => ({ name, id })))
  for (const target of targets)
    await output.line(`${showRef(target)}${target.parent === null ? ', a root,' : ''} ${act}`)
}
