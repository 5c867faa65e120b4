import { hostIdIn } from '../../../discovery/records/instance-group.ts'
import type { ActorRef } from '../../../index.ts'
import type { MemberSnapshot } from '../../../observe.ts'

export type MembersById = ReadonlyMap<string, MemberSnapshot>

export function byId(members: readonly MemberSnapshot[]): MembersById {
  return new Map(members.map((member) => [member.id, member]))
}

/** The host that runs a root as an instance of a deployed folder; null for any other actor. */
export function instanceHost(root: string, members: MembersById): ActorRef | null {
  const id = hostIdIn(members.get(root)?.groups ?? [])
  return id === undefined ? null : { name: members.get(id)?.name ?? '', id }
}
