// The groups by which callers find the members of a kind. The dashboard's page uses this file, so it imports nothing.
const KIND_GROUP = 'entity:'
const STORE_GROUP = 'greenroom:store:'

/** The kind of entity whose members are in a group, if there is one. */
export function kindOfGroup(group: string): string | undefined {
  return group.startsWith(KIND_GROUP) ? group.slice(KIND_GROUP.length) : undefined
}

export function isStoreGroup(group: string): boolean {
  return group.startsWith(STORE_GROUP)
}

/** An actor's groups, without those that it has joined to serve entities. */
export function shownGroups(groups: readonly string[]): readonly string[] {
  if (!groups.some(isStoreGroup)) return groups
  return groups.filter((group) => !isStoreGroup(group) && kindOfGroup(group) === undefined)
}
