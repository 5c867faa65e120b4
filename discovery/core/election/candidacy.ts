import {
  committeeOf,
  electorateOfClaims,
  electorateOfVotes,
  holderOf,
  ownSeat,
  promised,
  promiseTo,
} from '../state/electorate.ts'
import type { Candidacy } from '../state/election-state.ts'
import { persistVote } from '../state/persist.ts'
import { flush, enqueueLeaderClaim } from '../state/outbox.ts'
import { beginLeadership } from './leadership.ts'
import { firstStanding } from './partition-weight.ts'
import { rankOf } from './prefer-reachable.ts'
import { setTimer, clearTimer, emit, ownRecord, send, type Step } from '../state/state.ts'
import type { Message } from '../state/messages.ts'
import { chooseTermOffset } from '../state/term-offset.ts'
import { majority } from '../state/token.ts'

/** Starts a candidacy with a PreVote round. */
export function startPreVote(step: Step, committee: readonly string[]): void {
  const { state, now } = step
  const candidacy = newCandidacy(step, committee)
  clearTimer(step, 'election')
  setTimer(step, 'ballot', now + state.profile.ballot)
  const { inc } = ownRecord(state)
  sendToOthers(step, committee, { type: 'prevote', term: candidacy.term, inc, ...electorateOfVotes(state) })
  countVotes(step, candidacy)
}

/** Starts a candidacy without a PreVote, after a handover (Raft's TimeoutNow). */
export function campaignNow(step: Step, committee: readonly string[]): void {
  const candidacy = newCandidacy(step, committee)
  clearTimer(step, 'election')
  becomeCandidate(step, candidacy)
}

/** Advances on a majority, and withdraws when a majority is impossible. */
export function countVotes(step: Step, candidacy: Candidacy): void {
  const { committee, granted, refused, phase } = candidacy
  const needed = majority(committee.length)
  if (granted.size >= needed) {
    if (phase === 'asking') becomeCandidate(step, candidacy)
    else becomeLeader(step, candidacy)
  } else if (committee.length - refused.size < needed) {
    withdraw(step, candidacy)
    retry(step)
  }
}

/** Requests votes. A declared elector must have persisted its own vote first. */
export function requestVotes(step: Step, candidacy: Candidacy): void {
  const { state, now } = step
  const { election } = state
  const { peerId, inc } = ownRecord(state)
  const { term, committee } = candidacy
  if (isBound(step)) {
    withdraw(step, candidacy)
    retry(step)
    return
  }
  candidacy.sentAt = now
  candidacy.granted.add(ownSeat(state))
  promiseTo(step, peerId, term)
  const { ballot, lease } = state.profile
  // Declared electors need time to persist their votes.
  setTimer(step, 'ballot', now + (state.elector === undefined ? ballot : Math.max(ballot, lease / 2)))
  const claim = election.claim ?? null
  sendToOthers(step, committee, { type: 'vote', term, inc, claim, ...electorateOfVotes(state) })
  countVotes(step, candidacy)
}

/** Abandons a candidacy and releases its voters. */
export function withdraw(step: Step, { phase, term, granted }: Candidacy): void {
  const { state } = step
  const { election } = state
  const { peerId } = ownRecord(state)
  election.candidacy = undefined
  clearTimer(step, 'ballot')
  // An arbiter that ran again still depends on its voters' promises.
  if (phase === 'asking' || election.leadership !== undefined) return
  if (election.promise?.to === peerId) election.promise = undefined
  for (const seat of granted) sendTo(step, seat, { type: 'release', term })
}

/** Schedules a retry after the members that have not tried yet. */
export function retry(step: Step): void {
  const { state, now, rng } = step
  const rank = rankOf(state, committeeOf(state))
  clearTimer(step, 'election')
  setTimer(step, 'election', now + state.profile.rankDelay * (2 + rank + rng() * 4))
}

/** Sends a message to a seat's holder, unless that is this root. */
export function sendTo(step: Step, seat: string, message: Message): void {
  const to = holderOf(step.state, seat)
  if (to !== undefined && to !== ownRecord(step.state).peerId) send(step, to, message)
}

/** Whether a promise forbids this root's candidacy. The arbiter itself may run again. */
function isBound(step: Step): boolean {
  const { state } = step
  return state.election.leadership === undefined && promised(step, ownRecord(state).peerId)
}

function newCandidacy({ state, now }: Step, committee: readonly string[]): Candidacy {
  const candidacy: Candidacy = {
    phase: 'asking',
    term: state.election.term + 1,
    offset: state.election.offset,
    committee,
    granted: new Set([ownSeat(state)]),
    refused: new Set(),
    sentAt: now,
    longest: state.profile,
  }
  state.election.candidacy = candidacy
  return candidacy
}

function sendToOthers(step: Step, committee: readonly string[], message: Message): void {
  const own = ownSeat(step.state)
  for (const seat of committee) if (seat !== own) sendTo(step, seat, message)
}

function becomeCandidate(step: Step, candidacy: Candidacy): void {
  const { state } = step
  const { election, elector } = state
  const { peerId, inc } = ownRecord(state)
  const { term, granted, refused } = candidacy
  if (
    elector?.pendingWrite !== undefined ||
    (election.voted !== undefined && term <= election.voted.term) ||
    isBound(step)
  ) {
    // Since the PreVote, this root has voted for another candidate or acknowledged a late heartbeat.
    withdraw(step, candidacy)
    retry(step)
    return
  }
  state.counters.elections++
  emit(step, { type: 'stands', term })
  chooseTermOffset(election, step.now)
  candidacy.offset = election.offset
  candidacy.phase = 'standing'
  granted.clear()
  refused.clear()
  election.term = Math.max(election.term, term)
  election.voted = { term, candidate: peerId, inc }
  if (elector === undefined) requestVotes(step, candidacy)
  else {
    clearTimer(step, 'ballot')
    persistVote(step, elector, term, { peerId, inc }, { do: 'stand', candidacy })
  }
}

function becomeLeader(step: Step, candidacy: Candidacy): void {
  const { state } = step
  const { election } = state
  const { peerId, inc } = ownRecord(state)
  const token = { term: candidacy.term, inc, peerId }
  const before = election.claim?.held === true ? election.claim.token.peerId : undefined
  // The voters may have acknowledged its heartbeats until now, even if none reached this root.
  const former = before === undefined ? undefined : { peerId: before, until: step.now + state.profile.lease }
  election.candidacy = undefined
  election.rival = undefined
  clearTimer(step, 'ballot')
  election.claim = { token, held: true, ...electorateOfClaims(state), ...firstStanding(step) }
  election.leadership = beginLeadership(step, token, candidacy, former)
  step.review = true
  enqueueLeaderClaim(step, 'mesh')
  flush(step)
}
