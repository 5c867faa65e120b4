// The groups by which callers find the members of a kind. The dashboard's page uses this file, so it needs no Node.
import { withoutDeploymentGroups } from '../../../discovery/records/instance-group.ts'

const KIND_GROUP = 'entity:'
const STORE_GROUP = 'greenroom:store:'

/** The kind of entity whose members are in a group, if there is one. */
export function kindOfGroup(group: string): string | undefined {
  return group.startsWith(KIND_GROUP) ? group.slice(KIND_GROUP.length) : undefined
}

export function isStoreGroup(group: string): boolean {
  return group.startsWith(STORE_GROUP)
}

/** The part of an actor's record that says which entities it serves. */
export interface GroupsAndModules {
  readonly groups: readonly string[]
  readonly modules: readonly string[]
}

/** The kinds that an actor serves, with or without its store. A user's own group may be named like that of a kind. */
export function servedKinds({ groups, modules }: GroupsAndModules): string[] {
  return groups.flatMap((group) => kindOfGroup(group) ?? []).filter((kind) => modules.includes(kind))
}

/** An actor's groups, without those that it has joined to serve entities or for deployments. */
export function shownGroups(actor: GroupsAndModules): string[] {
  const ofKinds = servedKinds(actor).map((kind) => KIND_GROUP + kind)
  return withoutDeploymentGroups(actor.groups).filter((group) => !isStoreGroup(group) && !ofKinds.includes(group))
}
