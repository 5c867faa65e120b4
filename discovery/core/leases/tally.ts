import type { ReplicaRequest, Tally } from '../state/claim-messages.ts'
import type { Claimant, Entry, Party } from '../state/claim-state.ts'
import { compareFences, majority } from '../state/token.ts'

/* The arbiter's side of claims with `replicas`: it passes the holder's requests on, and counts the votes. See replicas.ts. */

/** Stores a caller's latest request and vote, and adds those whom the news concerns to `toNotify`. */
export function noteReplica(entry: Entry, claimant: Claimant, replica: ReplicaRequest, toNotify: Set<Party>): void {
  const before = claimant.replica
  claimant.replica = replica
  if (replica.asks?.at !== before?.asks?.at) notifyVoters(entry, toNotify)
  if (replica.backs?.at !== before?.backs?.at && entry.holder !== undefined) toNotify.add(entry.holder.party)
}

/** Frees the voters of a holder that has released the name or has exited. */
export function noteRelease(entry: Entry, claimant: Claimant, toNotify: Set<Party>): void {
  if (claimant.replica?.asks === undefined) return
  entry.released = claimant.replica.asks.fence
  notifyVoters(entry, toNotify)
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
export function tallyFor(entry: Entry, { id, replica }: Claimant): Tally {
  const { replicas, callers } = countCallers(entry)
  const asks = entry.holder?.replica?.asks
  const votes = new Map<Party, number>()
  for (const { party, replica: { backs } = {} } of claimantsOf(entry))
    if (asks !== undefined && backs !== undefined && compareFences(backs.fence, asks.fence) === 0)
      votes.set(party, backs.at)
  const backedAt = [...votes.values()].toSorted((a, b) => b - a)[majority(replicas) - 1]
  const other = claimantsOf(entry).find((one) => one.replica?.replicas !== replica?.replicas)
  const differs = other && { actor: other.party.actor, replicas: other.replica?.replicas }
  return { id, replicas, callers, asks, backedAt, released: entry.released, differs }
}

/** An actor counts once, however often it claims the name. If callers disagree on `replicas`, the highest applies. */
function countCallers(entry: Entry): Pick<Tally, 'replicas' | 'callers'> {
  const voters = claimantsOf(entry).filter(({ replica }) => replica !== undefined)
  const replicas = Math.max(1, ...voters.map(({ replica }) => replica!.replicas))
  return { replicas, callers: new Set(voters.map(({ party }) => party)).size }
}

function notifyVoters(entry: Entry, toNotify: Set<Party>): void {
  for (const { party, replica } of claimantsOf(entry)) if (replica !== undefined) toNotify.add(party)
}

function claimantsOf({ holder, queue }: Entry): readonly Claimant[] {
  return holder === undefined ? queue : [holder, ...queue]
}
