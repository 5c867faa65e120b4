import { longerProfile } from '../../records/profile.ts'
import type { Ballot, HeartbeatAck, Handover, Release } from '../state/election-messages.ts'
import type { Leadership } from '../state/election-state.ts'
import { electorateOfClaims, isSameElectorate, reportProblem, takesPart } from '../state/electorate.ts'
import { advertOf } from '../state/machines.ts'
import type { Message } from '../state/messages.ts'
import { profileOf } from '../state/peer-profiles.ts'
import { hasSeat, isNewer } from '../state/roll.ts'
import { setTimer, clearTimer, emit, ownRecord, send, type CoreState, type Step } from '../state/state.ts'
import { compareTokens } from '../state/token.ts'
import { sameStrings } from '../registry/version.ts'
import { countVotes, giveUp, startPreVote, withdraw } from './candidacy.ts'
import { reviewRoll } from './change-roll.ts'
import { nominate } from './choose-seats.ts'
import { mergeLeaderClaim, arbiterOf } from './follow-leader.ts'
import { greetNewMembers, onAcknowledged, sendHeartbeat } from './leadership.ts'
import { mergeRoll } from './learn-roll.ts'
import { reviewCommittee, reviewMode } from './oldest-roots.ts'
import { reviewReset } from './reset.ts'
import { onSeatSaved, reviewSeat } from './seat.ts'
import { reviewStanding } from './standing.ts'
import { handOver, stepDown } from './step-down.ts'
import { raiseTerm } from './terms.ts'
import { answerWaiting } from './voter.ts'

/*
 * Raft's leader election (Ongaro 2014): terms, one vote per term, PreVote and a lease. The leader is the arbiter, and its
 * log has one entry, the roll of its electors. Only a quorum of the roll elects or sustains an arbiter, and verdicts play
 * no part in that. So at most one side of a partition has one.
 */

/** Reviews the election after roots, links or this actor's role changed. Returns whether it leads the roll that it wants. */
export function reviewElection(step: Step): boolean {
  const { state, now } = step
  const { election, seat } = state
  if (!takesPart(state)) return false
  reviewMode(state)
  election.vacantSince = arbiterOf(state) === null ? (election.vacantSince ?? now) : undefined
  if (election.vacantSince === undefined) election.isResetDue = false
  if (seat !== undefined) {
    reviewReset(step, seat)
    reviewSeat(step, seat)
    reportNamesake(step)
  }
  dropOutdatedCandidacy(step)
  if (election.leadership === undefined) {
    reviewStanding(step, false)
    return false
  }
  election.founders = []
  return govern(step, election.leadership)
}

/** Ends this root's part in elections, when it leaves. */
export function leaveElection(step: Step): void {
  const { candidacy, leadership } = step.state.election
  if (candidacy !== undefined) withdraw(step, candidacy)
  if (leadership !== undefined) handOver(step, leadership)
  clearTimer(step, 'election')
  clearTimer(step, 'seat')
}

export function onElectionTimer(step: Step): void {
  if (takesPart(step.state)) reviewStanding(step, true)
}

/** Counts a vote. */
export function onBallot(step: Step, from: string, message: Ballot & Pick<Message, 'offset'>): void {
  const { state } = step
  const { election } = state
  if (!isSameElectorate(step, from, message.electorate)) return
  raiseTerm(step, message.seen)
  mergeLeaderClaim(step, message.claim)
  mergeRoll(step, from, message)
  dropOutdatedCandidacy(step)
  const { candidacy, leadership } = election
  const { type, term, granted, round = 0, offset = 0 } = message
  // Release a voter whose vote came too late. An arbiter needs its promise.
  if (type === 'voted' && granted && candidacy?.term !== term && leadership === undefined)
    send(step, from, { type: 'release', term })
  if (candidacy?.term !== term || (type === 'prevoted') !== (candidacy.phase === 'asking')) return
  const id = seatBehind(state, from, message, candidacy.kind === 'committee')
  if (round !== candidacy.round || id === undefined || !hasSeat(candidacy.roll, id)) return
  // An earlier arbiter may have used the voter's offset. The next candidacy has it.
  if (type === 'voted' && granted && offset > candidacy.offset) return giveUp(step, candidacy)
  if (granted) {
    candidacy.granted.add(id)
    candidacy.isVouchedFor ||= message.vouches === true
    candidacy.longest = longerProfile(candidacy.longest, profileOf(state, from) ?? state.profile)
  } else if (message.isWriting === true) candidacy.isWriting = true
  else candidacy.refused.add(id)
  countVotes(step, candidacy)
}

export function onHeartbeatAck(step: Step, from: string, ack: HeartbeatAck): void {
  const { state } = step
  const { leadership, retiringSince } = state.election
  if (leadership === undefined || compareTokens(leadership.token, ack.token) !== 0) return
  const id = seatBehind(state, from, ack, leadership.isCommittee)
  if (id === undefined) return
  const before = leadership.acked.get(id)
  onAcknowledged(step, leadership, id, ack)
  // This seat's word on the roll counts only in a later term.
  if ((ack.voted ?? 0) > leadership.token.term && raiseTerm(step, ack.voted!)) runAgain(step, leadership)
  const isNews = before?.stored?.serial !== ack.stored?.serial || before?.stored?.term !== ack.stored?.term
  if (isNews || retiringSince !== undefined) step.review = true
}

/** Goes on with what has waited for a write of the seat's file. */
export function onPersisted(step: Step, isSaved: boolean): void {
  const { election } = step.state
  onSeatSaved(step, isSaved)
  dropOutdatedCandidacy(step)
  if (election.candidacy?.phase === 'standing') countVotes(step, election.candidacy)
  answerWaiting(step)
}

/** A candidate or arbiter releases this root from its promise. */
export function onRelease(step: Step, from: string, { term }: Release): void {
  const { election } = step.state
  // A delayed release must not cancel a newer promise.
  if ((election.promises.get(from)?.term ?? Infinity) <= term) {
    election.promises.delete(from)
    step.review = true
  }
  const { claim } = election
  if (claim?.held === true && claim.token.peerId === from && claim.token.term === term) {
    mergeLeaderClaim(step, { token: claim.token, held: false, ...electorateOfClaims(step.state) }, from)
  }
}

/** Stands at once, as the arbiter's only chosen successor. */
export function onHandover(step: Step, from: string, { token, electorate }: Handover): void {
  const { state } = step
  if (token.peerId !== from) return
  mergeLeaderClaim(step, { token, held: false, electorate }, from)
  const { claim } = state.election
  if (claim?.held === false && compareTokens(claim.token, token) === 0 && takesPart(state)) reviewStanding(step, true)
}

export function onHeartbeatTimer(step: Step): void {
  const { election } = step.state
  const { leadership } = election
  if (leadership === undefined) return
  sendHeartbeat(step, leadership)
  // A mesh that began later has joined this one. A new term puts this arbiter's tokens above that mesh's.
  if (election.offset > leadership.offset) runAgain(step, leadership)
  if (election.leadership === leadership) govern(step, leadership)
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

/** Emits an event when the arbiter has changed. */
export function reviewArbiter(step: Step): void {
  const { state } = step
  const token = arbiterOf(state)
  const before = state.arbiter
  if (token === before || (token !== null && before !== null && compareTokens(token, before) === 0)) return
  state.arbiter = token
  emit(step, { type: 'arbiter', token, self: token?.peerId === ownRecord(state).peerId })
}

/** Keeps the roll up to date, and hands over once it has no seat for this machine. Returns whether it is up to date. */
function govern(step: Step, leadership: Leadership): boolean {
  const { election, seat } = step.state
  if (leadership.isCommittee) reviewCommittee(step, leadership)
  else if (seat === undefined || seat.turn === 0 || election.roll !== leadership.roll) stepDown(step)
  else {
    const nominees = nominate(step, leadership)
    if (!sameStrings(nominees, leadership.nominees)) step.review = true
    leadership.nominees = nominees
    // A candidacy counts on the roll that it began with.
    const isWanted = election.candidacy === undefined && reviewRoll(step, leadership, seat.id)
    const isOff = leadership.settled === leadership.roll && !hasSeat(leadership.roll, seat.id)
    if (isOff && election.retiringSince === undefined) handOver(step, leadership)
    else greetNewMembers(step, leadership)
    return isWanted
  }
  return false
}

function runAgain(step: Step, { roll, isCommittee }: Leadership): void {
  if (step.state.election.candidacy === undefined && !step.state.timers.has('election'))
    startPreVote(step, { kind: isCommittee ? 'committee' : 'roll', roll })
}

/** Withdraws if this root has learnt of a newer roll than it began with, or must elect in another way. */
function dropOutdatedCandidacy(step: Step): void {
  const { candidacy, roll, hasCommittee } = step.state.election
  if (candidacy === undefined) return
  if (isNewer(roll, candidacy.known) || hasCommittee !== (candidacy.kind === 'committee')) giveUp(step, candidacy)
}

/** The seat for which a root has answered. */
function seatBehind(
  state: CoreState,
  from: string,
  { seat }: Pick<Ballot, 'seat'>,
  isCommittee: boolean,
): string | undefined {
  if (isCommittee) return from
  return state.election.olderRoots.has(from) ? advertOf(state, state.registry.get(from))?.id : seat
}

function reportNamesake(step: Step): void {
  const { quorum, registry, election, seat } = step.state
  const { name, peerId } = ownRecord(step.state)
  const youngest = quorum && registry.find(name).findLast(({ parent }) => parent === undefined)
  if (youngest !== undefined && youngest.peerId !== peerId && hasSeat(election.roll, seat?.id))
    reportProblem(step, 'doubled', [name])
}
