import type { Candidacy, Electorate } from '../state/election-state.ts'
import { electorateOfVotes } from '../state/electorate.ts'
import { holderOf } from '../state/machines.ts'
import type { Message } from '../state/messages.ts'
import { flush, enqueueLeaderClaim } from '../state/outbox.ts'
import { profileNamed } from '../state/peer-profiles.ts'
import { promised, promiseTo } from '../state/promises.ts'
import { isQuorum, seatsOf } from '../state/roll.ts'
import { setTimer, clearTimer, emit, ownRecord, send, type Step } from '../state/state.ts'
import { takeClock } from '../state/term-offset.ts'
import { isComplete, mayFound, planFounding } from './founding.ts'
import { beginLeadership } from './leadership.ts'
import { holdsSeat, isVoteStored } from './seat.ts'

/** The rounds for which a candidate waits for a disk. One that hangs must not bind the voters for good. @limit Internal */
const MAX_BALLOT_ROUNDS = 40

/** Starts a candidacy with a PreVote round. */
export function startPreVote(step: Step, { kind, roll }: Electorate): void {
  const { state, now } = step
  const { election } = state
  // A seat that is gone may have led in the next term. With a gap in the terms, no table of claims counts as complete.
  const gap = kind === 'founding' && election.roll !== undefined ? 1 : 0
  const candidacy: Candidacy = {
    kind,
    roll,
    known: election.roll,
    phase: 'asking',
    term: election.term + gap + 1,
    offset: election.offset,
    round: 0,
    granted: new Set(),
    refused: new Set(),
    isWriting: false,
    isVouchedFor: false,
    sentAt: now,
    longest: profileNamed(state, roll.profile),
  }
  election.candidacy = candidacy
  clearTimer(step, 'election')
  beginRound(step, candidacy)
}

/** Advances on a quorum, and withdraws when a quorum is impossible. */
export function countVotes(step: Step, candidacy: Candidacy): void {
  const { state } = step
  const { roll, granted, refused, phase, kind } = candidacy
  const own = kind === 'committee' ? ownRecord(state).peerId : holdsSeat(step) && state.seat?.id
  if (typeof own !== 'string' || !isQuorum(roll, (id) => !refused.has(id))) return giveUp(step, candidacy)
  granted.add(own)
  if (!isQuorum(roll, (id) => granted.has(id))) return
  if (kind === 'founding' && !isEverybody(step, candidacy, own)) giveUp(step, candidacy)
  else if (phase === 'asking') becomeCandidate(step, candidacy)
  else if ((kind === 'committee' || isVoteStored(state)) && isRoundFresh(step, candidacy)) becomeLeader(step, candidacy)
}

/** The round is over. A slow disk gets another one, whose votes give a whole lease. */
export function onBallotTimer(step: Step): void {
  const { election, seat } = step.state
  const { candidacy } = election
  if (candidacy === undefined) return
  const isSlow = candidacy.isWriting || seat?.writing !== undefined || !isRoundFresh(step, candidacy)
  const mayRepeat = candidacy.phase === 'standing' && candidacy.round < MAX_BALLOT_ROUNDS
  if (!mayRepeat || !isSlow || isBound(step)) return giveUp(step, candidacy)
  candidacy.round++
  beginRound(step, candidacy)
}

/** Abandons a candidacy and releases its voters. */
export function withdraw(step: Step, candidacy: Candidacy): void {
  const { election } = step.state
  election.candidacy = undefined
  clearTimer(step, 'ballot')
  // An arbiter that ran again still depends on its voters' promises.
  if (candidacy.phase === 'asking' || election.leadership !== undefined) return
  election.promises.delete(ownRecord(step.state).peerId)
  sendToVoters(step, candidacy, { type: 'release', term: candidacy.term })
}

/** Withdraws, and tries again after the others have had their turn. */
export function giveUp(step: Step, candidacy: Candidacy): void {
  const { state, now, rng } = step
  withdraw(step, candidacy)
  setTimer(step, 'election', now + state.profile.rankDelay * (2 + rng() * 4))
}

function beginRound(step: Step, candidacy: Candidacy): void {
  const { state, now } = step
  const { election } = state
  const { kind, phase, term, round, roll } = candidacy
  const own = ownRecord(state)
  candidacy.sentAt = now
  candidacy.granted.clear()
  candidacy.refused.clear()
  candidacy.isWriting = false
  if (phase === 'standing') promiseTo(step, own, term)
  setTimer(step, 'ballot', now + state.profile.ballot)
  sendToVoters(step, candidacy, {
    type: phase === 'asking' ? 'prevote' : 'vote',
    term,
    inc: own.inc,
    round,
    claim: election.claim ?? null,
    roll: kind === 'committee' ? undefined : election.roll,
    founders: kind === 'founding' ? roll.seats.map(({ id }) => id) : undefined,
    ...electorateOfVotes(state),
  })
  countVotes(step, candidacy)
}

function sendToVoters(step: Step, { roll }: Candidacy, message: Message): void {
  // A root has no link to itself.
  for (const { id } of seatsOf(roll)) send(step, holderOf(step.state, id)?.peerId ?? '', message)
}

/** Whether the votes would give a lease that outlasts the first heartbeat. They do not after a pause of this process. */
function isRoundFresh({ state, now }: Step, { sentAt }: Candidacy): boolean {
  return now < sentAt + state.profile.lease / 2
}

/** Whether a founding has all that it needs. The seeds may have changed since it began. */
function isEverybody(step: Step, { granted, isVouchedFor }: Candidacy, own: string): boolean {
  const founding = planFounding(step, own)
  const isEntitled = isVouchedFor || mayFound(step.state, own)
  return isEntitled && isComplete(founding) && founding.founders.every((id) => granted.has(id))
}

/** Whether a promise forbids this root's candidacy. The arbiter itself may run again. */
function isBound(step: Step): boolean {
  const { state } = step
  return state.election.leadership === undefined && promised(step, ownRecord(state).peerId)
}

function becomeCandidate(step: Step, candidacy: Candidacy): void {
  const { state, now } = step
  const { election } = state
  const { peerId, inc } = ownRecord(state)
  const { term, kind } = candidacy
  // Since the PreVote, this root may have voted for another candidate or acknowledged a late heartbeat.
  if (term <= (election.voted?.term ?? 0) || isBound(step)) return giveUp(step, candidacy)
  state.counters.elections++
  emit(step, { type: 'stands', term })
  // The files of a mesh that has stopped may be older than its last tokens.
  if (kind === 'founding' || election.claim === undefined) takeClock(election, now)
  candidacy.offset = election.offset
  candidacy.phase = 'standing'
  election.term = Math.max(election.term, term)
  election.voted = { term, candidate: peerId, inc }
  beginRound(step, candidacy)
}

function becomeLeader(step: Step, candidacy: Candidacy): void {
  const { peerId, inc } = ownRecord(step.state)
  step.state.election.candidacy = undefined
  clearTimer(step, 'ballot')
  beginLeadership(step, { term: candidacy.term, inc, peerId }, candidacy)
  step.review = true
  enqueueLeaderClaim(step, 'mesh')
  flush(step)
}
