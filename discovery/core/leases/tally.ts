import { profiles } from '../../records/profile.ts'
import type { ReplicaRequest, Tally, VoteRequest } from '../state/claim-messages.ts'
import type { Claimant, Entry, Party } from '../state/claim-state.ts'
import { type Fence, isSameFence, majority } from '../state/token.ts'

/* The arbiter's side of claims with `replicas`: it passes the holder's requests on, and counts the votes. See replicas.ts. */

/** Stores a caller's latest request and vote, and adds the callers that must hear of them at once to `toNotify`. */
export function noteReplica(entry: Entry, claimant: Claimant, replica: ReplicaRequest, toNotify: Set<Party>): void {
  const before = claimant.replica
  claimant.replica = replica
  if (isUrgent(before?.asks, replica.asks)) notifyVoters(entry, toNotify)
  if (isUrgent(before?.backs, replica.backs) && entry.holder !== undefined) toNotify.add(entry.holder.party)
}

/**
 * Whether a request or a vote is passed on at once: it is for a new holder, or the first after a gap. The others wait for
 * the next renewal, or the messages would grow with the square of the callers.
 */
export function isUrgent(before: VoteRequest | undefined, request: VoteRequest | undefined): boolean {
  if (before === undefined || request === undefined) return request !== undefined
  return !isSameFence(before.fence, request.fence) || request.at - before.at >= profiles[request.profile].lease
}

/**
 * Whether enough callers are here to back a holder. A candidate on the smaller side of a partition could not work, yet
 * its token might displace the working holder when the partition heals.
 */
export function hasEnoughCallers(entry: Entry): boolean {
  const { replicas, callers } = countCallers(entry)
  return callers >= majority(replicas)
}

/** What a caller is told of the others. */
export function tallyFor(entry: Entry, { id, replica }: Claimant, releases: readonly Fence[]): Tally {
  const { replicas, callers } = countCallers(entry)
  const asks = entry.holder?.replica?.asks
  const votes = new Map<Party, number>()
  for (const { party, replica: { backs } = {} } of claimantsOf(entry))
    if (backs !== undefined && isSameFence(backs.fence, asks?.fence)) votes.set(party, backs.at)
  const backedAt = [...votes.values()].toSorted((a, b) => b - a)[majority(replicas) - 1]
  const other = claimantsOf(entry).find((one) => one.replica?.replicas !== replica?.replicas)
  const differs = other && { actor: other.party.actor, replicas: other.replica?.replicas }
  const released = releases.find((fence) => isSameFence(fence, replica?.backs?.fence))
  return { id, replicas, callers, asks, backedAt, released, differs }
}

/** An actor counts once, however often it claims the name. If callers disagree on `replicas`, the highest applies. */
function countCallers(entry: Entry): Pick<Tally, 'replicas' | 'callers'> {
  const voters = claimantsOf(entry).filter(({ replica }) => replica !== undefined)
  const replicas = Math.max(1, ...voters.map(({ replica }) => replica!.replicas))
  return { replicas, callers: new Set(voters.map(({ party }) => party)).size }
}

export function notifyVoters(entry: Entry, toNotify: Set<Party>): void {
  for (const { party, replica } of claimantsOf(entry)) if (replica !== undefined) toNotify.add(party)
}

function claimantsOf({ holder, queue }: Entry): readonly Claimant[] {
  return holder === undefined ? queue : [holder, ...queue]
}
