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
import { profileOf, promiseLength } from '../state/peer-profiles.ts'
import type { Quorum } from '../state/quorum.ts'
import { sendHeartbeat, onAcknowledged, reviewCommittee } from './leadership.ts'
import { callRoll, reviewRoll, reportProblem } from './elector-roll.ts'
import { reviewStanding, saysProvisional } from './partition-weight.ts'
import { setTimer, clearTimer, emit, ownRecord, send, type CoreState, type Turn } from '../state/state.ts'
import { raiseTerm } from './terms.ts'
import { compareTokens } from '../state/token.ts'
import { sameStrings } from '../registry/version.ts'

/*
 * Raft's leader election (Ongaro 2014) without the log: terms, one vote per term, PreVote and a lease. The leader is
 * the arbiter. In elastic mode the voters are the oldest live roots that a candidate sees when it starts, so each side
 * of a partition may elect an arbiter. In quorum mode they are the declared electors, so only one side can.
 */

/** Reviews the election after roots, links or this actor's role changed. */
export function reviewElection(turn: Turn): void {
  const { state } = turn
  const { election } = state
  if (!takesPart(state)) {
    if (election.candidacy !== undefined) withdraw(turn, election.candidacy)
    if (election.leadership !== undefined) stepDown(turn)
    clearTimer(turn, 'election')
    return
  }
  if (state.elector !== undefined && state.quorum !== undefined && !reviewElector(turn, state.elector, state.quorum))
    return
  const committee = committeeOf(state)
  const member = isMember(state, committee)
  if (election.leadership !== undefined) {
    if (!member) stepDown(turn)
    else {
      reviewCommittee(turn, election.leadership, committee)
      reviewStanding(turn, false)
    }
    return
  }
  if (election.candidacy !== undefined && !sameStrings(election.candidacy.committee, committee)) {
    withdraw(turn, election.candidacy)
  }
  if (!member) clearTimer(turn, 'election')
  else schedule(turn)
}

/** Raft's election timeout: starts a candidacy unless a promise forbids it. */
export function onElectionTimer(turn: Turn): void {
  const { state } = turn
  const { candidacy, leadership } = state.election
  if (!takesPart(state)) return
  if (state.elector !== undefined && !state.elector.settled) {
    if (state.elector.pendingWrite === undefined) callRoll(turn, state.elector)
    // A failed write of the roll is tried again.
    turn.review = true
    return
  }
  const committee = committeeOf(state)
  if (candidacy !== undefined || leadership !== undefined || !isMember(state, committee)) return
  if (promised(turn, ownRecord(state).peerId)) schedule(turn)
  else if (mayHaveArbiter(state)) retry(turn)
  else startPreVote(turn, committee)
}

/** The votes did not come in time. */
export function onBallotTimer(turn: Turn): void {
  const { candidacy } = turn.state.election
  if (candidacy === undefined) return
  withdraw(turn, candidacy)
  retry(turn)
}

/** Counts a vote. */
export function onBallot(turn: Turn, from: string, message: Ballot & Pick<Message, 'offset'>): void {
  const { state } = turn
  const { election } = state
  if (!isSameElectorate(turn, from, message.electorate, electorateOfVotes(state).electorate)) return
  raiseTerm(turn, message.seen)
  mergeLeaderClaim(turn, message.claim)
  const { candidacy, leadership } = election
  if (message.type === 'voted' && message.granted && (candidacy ?? leadership?.token)?.term !== message.term) {
    // Release a voter whose vote came too late.
    send(turn, from, { type: 'release', term: message.term })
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
    withdraw(turn, candidacy)
    retry(turn)
    return
  }
  if (message.granted) {
    candidacy.granted.add(seat)
    candidacy.longest = longerProfile(candidacy.longest, profileOf(state, from) ?? state.profile)
  } else candidacy.refused.add(seat)
  countVotes(turn, candidacy)
}

/** Acknowledges a heartbeat, promising not to vote for another candidate for one lease. */
export function onHeartbeat(turn: Turn, from: string, { token, beat, electorate, standing }: Heartbeat): void {
  const { state, now } = turn
  const { election } = state
  if (token.peerId !== from || ownRecord(state).parent !== undefined) return
  mergeLeaderClaim(turn, { token, held: true, electorate, standing }, from)
  const { claim } = election
  if (claim === undefined || compareTokens(claim.token, token) !== 0 || claim.electorate !== electorate) return
  if (!claim.held) {
    // This term is known to be over, so notify the sender.
    send(turn, from, { type: 'facts', facts: [], claim })
    return
  }
  election.quietUntil = now + promiseLength(state, from)
  if (promised(turn, from)) return
  promiseTo(turn, from, token.term)
  send(turn, from, { type: 'beaten', token, beat })
}

export function onHeartbeatAck(turn: Turn, from: string, { token, beat }: HeartbeatAck): void {
  const { leadership } = turn.state.election
  if (leadership === undefined || compareTokens(leadership.token, token) !== 0) return
  onAcknowledged(turn, leadership, from, beat)
}

/** A candidate or arbiter releases this root from its promise. */
export function onRelease(turn: Turn, from: string, { term }: Release): void {
  const { election } = turn.state
  // A delayed release must not cancel a newer promise.
  if (election.promise?.to === from && election.promise.term <= term) {
    election.promise = undefined
    turn.review = true
  }
  const { claim } = election
  if (claim?.held === true && claim.token.peerId === from && claim.token.term === term) {
    mergeLeaderClaim(turn, { token: claim.token, held: false, ...electorateOfClaims(turn.state) }, from)
  }
}

/** Starts a candidacy at once, as the leaving arbiter's only chosen successor. */
export function onHandover(turn: Turn, from: string, { token, electorate }: Handover): void {
  const { state } = turn
  const { election } = state
  if (token.peerId !== from) return
  mergeLeaderClaim(turn, { token, held: false, electorate }, from)
  const { claim, leadership, candidacy } = election
  if (claim === undefined || claim.held || compareTokens(claim.token, token) !== 0 || leadership !== undefined) return
  const committee = committeeOf(state)
  if (!takesPart(state) || !isMember(state, committee) || promised(turn, ownRecord(state).peerId)) return
  if (candidacy !== undefined) withdraw(turn, candidacy)
  campaignNow(turn, committee)
}

export function onHeartbeatTimer(turn: Turn): void {
  const { leadership, candidacy, offset } = turn.state.election
  if (leadership === undefined) return
  const peerId = reachableSuccessor(turn, leadership)
  if (peerId !== undefined) {
    giveWay(turn, { peerId, token: leadership.token })
    return
  }
  reviewStanding(turn, true)
  sendHeartbeat(turn, leadership)
  // A mesh that began later has joined this one. A new term puts this arbiter's tokens above that mesh's.
  if (offset > leadership.offset && candidacy === undefined) startPreVote(turn, leadership.committee)
}

function giveWay(turn: Turn, successor: Successor): void {
  const { election } = turn.state
  election.gaveWay = { count: election.gaveWay.count + 1, at: turn.now }
  stepDown(turn)
  handOver(turn, successor)
}

/** Steps down if the lease has expired. Runs before every input, so a process pause cannot be missed. */
export function checkLease(turn: Turn): void {
  const { leadership } = turn.state.election
  if (leadership !== undefined && turn.now >= leadership.leaseUntil) stepDown(turn)
}

/** The timer only ensures that `checkLease` runs. */
export function onLeaseTimer(turn: Turn): void {
  const { leadership } = turn.state.election
  if (leadership !== undefined) setTimer(turn, 'lease', leadership.leaseUntil)
}

/** Whether this actor is the arbiter and may act as such at this moment. */
export function isArbiter({ election }: CoreState, now: number): boolean {
  return election.leadership !== undefined && now < election.leadership.leaseUntil
}

/** Emits an event when the arbiter or its `provisional` flag changed. */
export function reviewArbiter(turn: Turn): void {
  const { state } = turn
  const token = arbiterOf(state)
  const before = state.arbiter
  const provisional = token !== null && saysProvisional(state)
  const same = token === before || (token !== null && before !== null && compareTokens(token, before) === 0)
  if (same && provisional === state.provisional) return
  state.arbiter = token
  state.provisional = provisional
  const self = token !== null && token.peerId === ownRecord(state).peerId
  emit(turn, { type: 'arbiter', token, self, provisional })
}

/** Whether this root is still checking if it was cut off from a mesh that has an arbiter. */
function mayHaveArbiter({ sample, elector }: CoreState): boolean {
  return sample !== undefined && elector === undefined
}

/** Older members get a head start, so there is usually one candidate at a time. */
function schedule(turn: Turn): void {
  const { state, now, rng } = turn
  const { election, profile } = state
  if (election.candidacy !== undefined) return
  const own = ownRecord(state).peerId
  const committee = committeeOf(state)
  const rank = rankOf(state, committee)
  const bound = boundUntil(turn, own)
  const due = state.timers.get('election')
  if (now >= bound && committee.length === 1 && !mayHaveArbiter(state)) {
    startPreVote(turn, committee)
    return
  }
  const at = Math.max(now, bound) + profile.rankDelay * (rank + rng())
  // Never postpone the timer, or a busy mesh could delay it for ever. If it fires early it is set again.
  if (due === undefined || due > at) setTimer(turn, 'election', at)
}

/** Returns whether the declared electorate is settled. */
function reviewElector(turn: Turn, elector: Elector, quorum: Quorum): boolean {
  const { state } = turn
  const { name, peerId } = ownRecord(state)
  if (elector.roll?.includes(name) === true && holderOf(state, name) !== peerId)
    reportProblem(turn, elector, 'doubled', [name])
  if (elector.settled) return true
  if (state.election.leadership !== undefined) stepDown(turn)
  reviewRoll(turn, elector, quorum)
  return false
}
