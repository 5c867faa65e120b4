import { longerProfile } from '../../records/profile.ts'
import { mergeLeaderClaim, arbiterOf } from './follow-leader.ts'
import { startPreVote, countVotes, retry, campaignNow, withdraw } from './candidacy.ts'
import {
  boundUntil,
  committeeOf,
  electorateOfClaims,
  electorateOfVotes,
  holderOf,
  isMember,
  isSameElectorate,
  promised,
  promiseTo,
  seatOf,
  takesPart,
} from '../state/electorate.ts'
import type { Ballot, Heartbeat, HeartbeatAck, Handover, Release } from '../state/election-messages.ts'
import type { Elector, Successor } from '../state/election-state.ts'
import type { Message } from '../state/messages.ts'
import { rankOf, reachableSuccessor } from './prefer-reachable.ts'
import { handOver, stepDown } from './step-down.ts'
import { profileOf } from '../state/peer-profiles.ts'
import type { Quorum } from '../state/quorum.ts'
import { sendHeartbeat, onAcknowledged, reviewCommittee } from './leadership.ts'
import { callRoll, reviewRoll, reportProblem } from './elector-roll.ts'
import { reviewStanding, saysProvisional } from './partition-weight.ts'
import { setTimer, clearTimer, emit, ownRecord, send, type CoreState, type Step } from '../state/state.ts'
import { raiseTerm } from './terms.ts'
import { compareTokens } from '../state/token.ts'
import { sameStrings } from '../registry/version.ts'

/*
 * Raft's leader election (Ongaro 2014) without the log: terms, one vote per term, PreVote and a lease. The leader is
 * the arbiter. In elastic mode the voters are the oldest live roots that a candidate sees when it starts, so each side
 * of a partition may elect an arbiter. In quorum mode they are the declared electors, so only one side can.
 */

/** Reviews the election after roots, links or this actor's role changed. */
export function reviewElection(step: Step): void {
  const { state } = step
  const { election } = state
  if (!takesPart(state)) {
    if (election.candidacy !== undefined) withdraw(step, election.candidacy)
    if (election.leadership !== undefined) stepDown(step)
    clearTimer(step, 'election')
    return
  }
  if (state.elector !== undefined && state.quorum !== undefined && !reviewElector(step, state.elector, state.quorum))
    return
  const committee = committeeOf(state)
  const member = isMember(state, committee)
  if (election.leadership !== undefined) {
    if (!member) stepDown(step)
    else {
      reviewCommittee(step, election.leadership, committee)
      reviewStanding(step, false)
    }
    return
  }
  if (election.candidacy !== undefined && !sameStrings(election.candidacy.committee, committee)) {
    withdraw(step, election.candidacy)
  }
  if (!member) clearTimer(step, 'election')
  else schedule(step)
}

/** Raft's election timeout: starts a candidacy unless a promise forbids it. */
export function onElectionTimer(step: Step): void {
  const { state } = step
  const { candidacy, leadership } = state.election
  if (!takesPart(state)) return
  if (state.elector !== undefined && !state.elector.settled) {
    if (state.elector.pendingWrite === undefined) callRoll(step, state.elector)
    // A failed write of the roll is tried again.
    step.review = true
    return
  }
  const committee = committeeOf(state)
  if (candidacy !== undefined || leadership !== undefined || !isMember(state, committee)) return
  if (promised(step, ownRecord(state).peerId)) schedule(step)
  else if (mayHaveArbiter(state)) retry(step)
  else startPreVote(step, committee)
}

/** The votes did not come in time. */
export function onBallotTimer(step: Step): void {
  const { candidacy } = step.state.election
  if (candidacy === undefined) return
  withdraw(step, candidacy)
  retry(step)
}

/** Counts a vote. */
export function onBallot(step: Step, from: string, message: Ballot & Pick<Message, 'offset'>): void {
  const { state } = step
  const { election } = state
  if (!isSameElectorate(step, from, message.electorate, electorateOfVotes(state).electorate)) return
  raiseTerm(step, message.seen)
  mergeLeaderClaim(step, message.claim)
  const { candidacy, leadership } = election
  if (message.type === 'voted' && message.granted && (candidacy ?? leadership?.token)?.term !== message.term) {
    // Release a voter whose vote came too late.
    send(step, from, { type: 'release', term: message.term })
  }
  if (candidacy === undefined || candidacy.term !== message.term) return
  const seat = seatOf(state, candidacy.committee, from)
  if (seat === undefined) {
    state.counters.foreignVotes++
    return
  }
  if ((message.type === 'prevoted') !== (candidacy.phase === 'asking')) return
  if (candidacy.phase === 'standing' && message.granted && (message.offset ?? 0) > candidacy.offset) {
    // An earlier arbiter may have used the voter's offset. The next candidacy has it.
    candidacy.granted.add(seat)
    withdraw(step, candidacy)
    retry(step)
    return
  }
  if (message.granted) {
    candidacy.granted.add(seat)
    candidacy.longest = longerProfile(candidacy.longest, profileOf(state, from) ?? state.profile)
  } else candidacy.refused.add(seat)
  countVotes(step, candidacy)
}

/** Acknowledges a heartbeat, promising not to vote for another candidate for one lease. */
export function onHeartbeat(step: Step, from: string, { token, beat, electorate, standing }: Heartbeat): void {
  const { state, now } = step
  const { election } = state
  if (token.peerId !== from || ownRecord(state).parent !== undefined) return
  mergeLeaderClaim(step, { token, held: true, electorate, standing }, from)
  const { claim } = election
  if (claim === undefined || compareTokens(claim.token, token) !== 0 || claim.electorate !== electorate) return
  if (!claim.held) {
    // This term is known to be over, so notify the sender.
    send(step, from, { type: 'facts', facts: [], claim })
    return
  }
  election.quietUntil = now + state.profile.lease
  if (promised(step, from)) return
  promiseTo(step, from, token.term)
  send(step, from, { type: 'beaten', token, beat })
}

export function onHeartbeatAck(step: Step, from: string, { token, beat }: HeartbeatAck): void {
  const { leadership } = step.state.election
  if (leadership === undefined || compareTokens(leadership.token, token) !== 0) return
  onAcknowledged(step, leadership, from, beat)
}

/** A candidate or arbiter releases this root from its promise. */
export function onRelease(step: Step, from: string, { term }: Release): void {
  const { election } = step.state
  // A delayed release must not cancel a newer promise.
  if (election.promise?.to === from && election.promise.term <= term) {
    election.promise = undefined
    step.review = true
  }
  const { claim } = election
  if (claim?.held === true && claim.token.peerId === from && claim.token.term === term) {
    mergeLeaderClaim(step, { token: claim.token, held: false, ...electorateOfClaims(step.state) }, from)
  }
}

/** Starts a candidacy at once, as the leaving arbiter's only chosen successor. */
export function onHandover(step: Step, from: string, { token, electorate }: Handover): void {
  const { state } = step
  const { election } = state
  if (token.peerId !== from) return
  mergeLeaderClaim(step, { token, held: false, electorate }, from)
  const { claim, leadership, candidacy } = election
  if (claim === undefined || claim.held || compareTokens(claim.token, token) !== 0 || leadership !== undefined) return
  const committee = committeeOf(state)
  if (!takesPart(state) || !isMember(state, committee) || promised(step, ownRecord(state).peerId)) return
  if (candidacy !== undefined) withdraw(step, candidacy)
  campaignNow(step, committee)
}

export function onHeartbeatTimer(step: Step): void {
  const { leadership, candidacy, offset } = step.state.election
  if (leadership === undefined) return
  const peerId = reachableSuccessor(step, leadership)
  if (peerId !== undefined) {
    giveWay(step, { peerId, token: leadership.token })
    return
  }
  reviewStanding(step, true)
  sendHeartbeat(step, leadership)
  // A mesh that began later has joined this one. A new term puts this arbiter's tokens above that mesh's.
  if (offset > leadership.offset && candidacy === undefined) startPreVote(step, leadership.committee)
}

function giveWay(step: Step, successor: Successor): void {
  const { election } = step.state
  election.gaveWay = { count: election.gaveWay.count + 1, at: step.now }
  stepDown(step)
  handOver(step, successor)
}

/** Steps down if the lease has expired. Runs before every input, so a process pause cannot be missed. */
export function checkLease(step: Step): void {
  const { leadership } = step.state.election
  if (leadership !== undefined && step.now >= leadership.leaseUntil) stepDown(step)
}

/** The timer only ensures that `checkLease` runs. */
export function onLeaseTimer(step: Step): void {
  const { leadership } = step.state.election
  if (leadership !== undefined) setTimer(step, 'lease', leadership.leaseUntil)
}

/** Whether this actor is the arbiter and may act as such at this moment. */
export function isArbiter({ election }: CoreState, now: number): boolean {
  return election.leadership !== undefined && now < election.leadership.leaseUntil
}

/** Emits an event when the arbiter or its `provisional` flag changed. */
export function reviewArbiter(step: Step): void {
  const { state } = step
  const token = arbiterOf(state)
  const before = state.arbiter
  const provisional = token !== null && saysProvisional(state)
  const same = token === before || (token !== null && before !== null && compareTokens(token, before) === 0)
  if (same && provisional === state.provisional) return
  state.arbiter = token
  state.provisional = provisional
  const self = token !== null && token.peerId === ownRecord(state).peerId
  emit(step, { type: 'arbiter', token, self, provisional })
}

/** Whether this root is still checking if it was cut off from a mesh that has an arbiter. */
function mayHaveArbiter({ sample, elector }: CoreState): boolean {
  return sample !== undefined && elector === undefined
}

/** Older members get a head start, so there is usually one candidate at a time. */
function schedule(step: Step): void {
  const { state, now, rng } = step
  const { election, profile } = state
  if (election.candidacy !== undefined) return
  const own = ownRecord(state).peerId
  const committee = committeeOf(state)
  const rank = rankOf(state, committee)
  const bound = boundUntil(step, own)
  const due = state.timers.get('election')
  if (now >= bound && committee.length === 1 && !mayHaveArbiter(state)) {
    startPreVote(step, committee)
    return
  }
  const at = Math.max(now, bound) + profile.rankDelay * (rank + rng())
  // Never postpone the timer, or a busy mesh could delay it for ever. If it fires early it is set again.
  if (due === undefined || due > at) setTimer(step, 'election', at)
}

/** Returns whether the declared electorate is settled. */
function reviewElector(step: Step, elector: Elector, quorum: Quorum): boolean {
  const { state } = step
  const { name, peerId } = ownRecord(state)
  if (elector.roll?.includes(name) === true && holderOf(state, name) !== peerId)
    reportProblem(step, elector, 'doubled', [name])
  if (elector.settled) return true
  if (state.election.leadership !== undefined) stepDown(step)
  reviewRoll(step, elector, quorum)
  return false
}
