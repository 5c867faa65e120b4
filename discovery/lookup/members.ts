import { readOptions } from '../../node/input/read-options.ts'
import type { ActorRecord } from '../records/record.ts'
import { FIND_OPTIONS, type FindOptions, selectionOf } from './selection.ts'
import type { MemberSnapshot } from '../shell/snapshot.ts'

/** Filters a snapshot's members by `where`. @throws InvalidArgument naming the invalid option */
export function selectMembers(members: readonly MemberSnapshot[], options: FindOptions): MemberSnapshot[] {
  const { where } = readOptions('a look-up', options, FIND_OPTIONS)
  if (where === undefined) return [...members]
  const { matches } = selectionOf(options)
  return members.filter((member) => matches(recordOf(member)))
}

function recordOf(member: MemberSnapshot): ActorRecord {
  const { name, id, parent, root, incarnation, refutations, changes, addresses, modules, tags, groups, version } =
    member
  return {
    mesh: '',
    peerId: id,
    name,
    ...(parent === null ? {} : { parent }),
    root,
    inc: incarnation,
    rev: refutations,
    seq: changes,
    addrs: addresses,
    status: member.status === 'leaving' ? 'leaving' : 'up',
    modules,
    meta: { tags, groups, ...(version === null ? {} : { version }) },
  }
}
