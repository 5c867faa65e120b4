import { type Profile, type ProfileName, profiles, shorterProfile, SHORTEST_PROFILE } from '../../records/profile.ts'
import { ownRecord, type CoreState } from './state.ts'

/*
 * Roots may have different profiles, and so different leases. The holder of a lease uses the shortest profile of
 * the roots involved, and a root that waits for its end uses the longest. An unknown profile counts as the worst case.
 *
 * A root's record names its profile, and its children have the same.
 */

/** The profile of an actor's tree, if it is known. */
export function profileOf(state: CoreState, peerId: string): Profile | undefined {
  const root = state.registry.stored(peerId)?.record.root ?? peerId
  if (root === ownRecord(state).root) return state.profile
  const name = state.registry.stored(root)?.record.profile
  return name === undefined ? undefined : profileNamed(state, name)
}

export function profileNamed({ profile }: CoreState, name: ProfileName): Profile {
  return name === profile.name ? profile : profiles[name]
}

/** The shortest profile of this actor and some others. */
export function shortestProfileWith(state: CoreState, peerIds: readonly string[]): Profile {
  return peerIds.map((peerId) => profileOf(state, peerId) ?? SHORTEST_PROFILE).reduce(shorterProfile, state.profile)
}
