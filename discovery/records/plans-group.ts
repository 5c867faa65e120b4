// The dashboard's page uses this file, so it imports nothing.

/** A host with deployments is in a group that has this prefix and a digest of their plans. */
export const PLANS_GROUP = 'greenroom:plans:'

/** That group changes several times in each rollout, and means nothing to a user. */
export function withoutPlansGroup(groups: readonly string[]): string[] {
  return groups.filter((group) => !group.startsWith(PLANS_GROUP))
}
