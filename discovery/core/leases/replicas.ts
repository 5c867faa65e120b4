import { longerProfile, type Profile } from '../../records/profile.ts'
import type { Tally, VoteRequest } from '../state/claim-messages.ts'
import type { OwnClaim, OwnReplica, Voter } from '../state/claim-state.ts'
import { profileNamed } from '../state/peer-profiles.ts'
import { emit, type Step } from '../state/state.ts'
import { compareFences, type Fence, isSameFence } from '../state/token.ts'
import { isUrgent } from './tally.ts'

/*
 * The callers' side of a claim with `replicas`. The arbiter's grant only makes a candidate. The candidate asks all
 * callers for votes, itself included, and holds the name while more than half of `replicas` have voted for it. Requests
 * and votes travel with the renewals, and the arbiter counts them (tally.ts).
 *
 * A vote is a promise to back no other holder for a while. The holder counts it from its request, and the voter from
 * that request's arrival, so the promise ends later. A new caller abstains for as long, because it may replace a voter
 * whose promise still holds. Two holders would thus need two disjoint majorities, all of whom were alive one lease
 * earlier. That holds whatever the arbiters do.
 */

/** The length of a promise. It outlasts the holder's lease by enough time for the work to stop. */
function promiseMs({ claimLease, lease }: Profile): number {
  return claimLease + lease
}

/** The state of a new claim with `replicas`. An actor that claims the name again soon stays the voter that it was. */
export function newReplica({ state, now }: Step, name: string, replicas: number): OwnReplica {
  const { voters, own } = state.claims
  const inUse = new Set(own.values().map(({ replica }) => replica?.voter))
  for (const [key, voter] of voters)
    if (!inUse.has(voter) && now >= voter.calledAt + promiseMs(state.profile)) voters.delete(key)
  const voter = voters.getOrInsert(name.normalize(), {
    since: now,
    calledAt: now,
    backs: undefined,
    boundUntil: -Infinity,
  })
  return { replicas, voter, asks: undefined, until: Infinity, isBacked: false, tally: undefined }
}

/** Makes the granted caller a candidate. If it gets no majority within a lease, the next caller may try. */
export function stand({ state, now }: Step, replica: OwnReplica): void {
  replica.until = now + state.profile.claimLease
  state.claims.isRenewalDue = true
}

/** Ends a voter's promise if it was to this holder, which has released the name. */
export function freeVoter(voter: Voter, released: Fence | undefined): void {
  if (released !== undefined && isSameFence(released, voter.backs?.fence)) voter.boundUntil = -Infinity
}

/** Votes on the holder's request, and extends this claim's lease if a majority has voted for it. */
export function applyTally(step: Step, claim: OwnClaim, replica: OwnReplica, tally: Tally): void {
  const { asks, backedAt, released } = tally
  freeVoter(replica.voter, released)
  if (asks === undefined) return
  vote(step, replica.voter, asks)
  if (backedAt === undefined || !isSameFence(asks.fence, claim.fence)) return
  const until = backedAt + step.state.profile.claimLease
  if (step.now >= until) return
  replica.until = replica.isBacked ? Math.max(replica.until, until) : until
  if (!replica.isBacked) emit(step, { type: 'claimed', id: claim.id, name: claim.name, fence: asks.fence })
  replica.isBacked = true
}

function vote({ state, now }: Step, voter: Voter, request: VoteRequest): void {
  const holders = profileNamed(state, request.profile)
  if (now < voter.since + promiseMs(longerProfile(state.profile, holders))) return
  const { backs } = voter
  const order = backs === undefined ? 1 : compareFences(request.fence, backs.fence)
  // Two majorities of the same callers share a voter, so tokens rise until callers are replaced.
  if (order < 0) return
  if (order > 0 && now < voter.boundUntil) return
  if (order === 0 && request.at <= backs!.at) return
  voter.backs = request
  voter.boundUntil = now + promiseMs(holders)
  if (isUrgent(backs, request)) state.claims.isRenewalDue = true
}
