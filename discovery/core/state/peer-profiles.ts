import { evictOldest } from '../../../node/async/bounded.ts'
import {
  longerProfile,
  LONGEST_PROFILE,
  type Profile,
  type ProfileName,
  profiles,
  shorterProfile,
  SHORTEST_PROFILE,
} from '../../records/profile.ts'
import type { Change } from '../registry/change.ts'
import { ownRecord, type CoreState, type Turn } from './state.ts'

/*
 * Roots may have different profiles, and so different leases. The holder of a lease uses the shortest profile of
 * the roots involved, and a root that waits for its end uses the longest. An unknown profile counts as the worst case.
 *
 * A root's record names its profile, and its children have the same. Releases up to 0.2.0 name none and always use their
 * own, so the others must adapt. The shell asks such a root for its profile.
 */

/** How long a silent root may still hold a lease, with room for one that it renewed after it was declared dead. */
const REMEMBERED_MS = 2 * LONGEST_PROFILE.claimLease

/** The profile of an actor's tree, if it is known. */
export function profileOf(state: CoreState, peerId: string): Profile | undefined {
  const root = state.registry.stored(peerId)?.record.root ?? peerId
  if (root === ownRecord(state).root) return state.profile
  const name = state.registry.stored(root)?.record.profile ?? state.olderRoots.get(root)?.profile
  return name === undefined ? undefined : profileNamed(state, name)
}

export function profileNamed({ profile }: CoreState, name: ProfileName): Profile {
  return name === profile.name ? profile : profiles[name]
}

/** The shortest profile of this actor and some others. */
export function shortestProfileWith(state: CoreState, peerIds: readonly string[]): Profile {
  return peerIds.map((peerId) => profileOf(state, peerId) ?? SHORTEST_PROFILE).reduce(shorterProfile, state.profile)
}

/** The length of a promise to a candidate or arbiter. Only an older one may count on more than this root's lease. */
export function promiseLength(state: CoreState, to: string): number {
  if (!state.olderRoots.has(to)) return state.profile.lease
  return longerProfile(state.profile, profileOf(state, to) ?? LONGEST_PROFILE).lease
}

/** The longest of a profile and those of the older roots that may hold a lease. */
export function longestProfileWithOlder({ state, now }: Turn, profile: Profile): Profile {
  let longest = profile
  for (const [peerId, { until }] of state.olderRoots)
    if (now < until) longest = longerProfile(longest, profileOf(state, peerId) ?? LONGEST_PROFILE)
  return longest
}

/** Asks older neighbours for their profiles, once on each link. */
export function askOlderRoots({ state, effects }: Turn): void {
  if (state.olderRoots.size === 0) return
  for (const [peerId, link] of state.links) {
    const older = state.olderRoots.get(peerId)
    const root = state.registry.get(peerId)
    if (older === undefined || root === undefined || older.profile !== undefined || older.askedOn === link) continue
    older.askedOn = link
    effects.push({ type: 'askProfile', root })
  }
}

/** Tracks the other roots whose records name no profile. */
export function noteOlderRoot({ state, now }: Turn, change: Change): void {
  const { olderRoots } = state
  const { peerId, inc, profile } = change.record
  const own = ownRecord(state)
  if (own.parent !== undefined || peerId === own.peerId) return
  if (profile !== undefined || (change.type === 'down' && change.why === 'left')) {
    olderRoots.delete(peerId)
    return
  }
  const known = olderRoots.get(peerId)
  const before = known?.inc === inc ? known : undefined
  const until = change.type === 'down' ? now + REMEMBERED_MS : Infinity
  olderRoots.set(peerId, { inc, until, profile: before?.profile, askedOn: before?.askedOn })
  if (change.type === 'down') for (const [other, root] of olderRoots) if (now >= root.until) olderRoots.delete(other)
  evictOldest(olderRoots, state.limits.members)
}
