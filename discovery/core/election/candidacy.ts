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
import { promiseLength } from '../state/peer-profiles.ts'
import { persistVote } from '../state/persist.ts'
import { flush, enqueueLeaderClaim } from '../state/outbox.ts'
import { beginLeadership } from './leadership.ts'
import { firstStanding } from './partition-weight.ts'
import { rankOf } from './prefer-reachable.ts'
import { setTimer, clearTimer, emit, ownRecord, send, type Turn } from '../state/state.ts'
import type { Message } from '../state/messages.ts'
import { chooseTermOffset } from '../state/term-offset.ts'
import { majority } from '../state/token.ts'

/** Starts a candidacy with a PreVote round. */
export function startPreVote(turn: Turn, committee: readonly string[]): void {
  const { state, now } = turn
  const candidacy = newCandidacy(turn, committee)
  clearTimer(turn, 'election')
  setTimer(turn, 'ballot', now + state.profile.ballot)
  const { inc } = ownRecord(state)
  sendToOthers(turn, committee, { type: 'prevote', term: candidacy.term, inc, ...electorateOfVotes(state) })
  countVotes(turn, candidacy)
}

/** Starts a candidacy without a PreVote, after a handover (Raft's TimeoutNow). */
export function campaignNow(turn: Turn, committee: readonly string[]): void {
  const candidacy = newCandidacy(turn, committee)
  clearTimer(turn, 'election')
  becomeCandidate(turn, candidacy)
}

/** Advances on a majority, and withdraws when a majority is impossible. */
export function countVotes(turn: Turn, candidacy: Candidacy): void {
  const { committee, granted, refused, phase } = candidacy
  const needed = majority(committee.length)
  if (granted.size >= needed) {
    if (phase === 'asking') becomeCandidate(turn, candidacy)
    else becomeLeader(turn, candidacy)
  } else if (committee.length - refused.size < needed) {
    withdraw(turn, candidacy)
    retry(turn)
  }
}

/** Requests votes. A declared elector must have persisted its own vote first. */
export function requestVotes(turn: Turn, candidacy: Candidacy): void {
  const { state, now } = turn
  const { election } = state
  const { peerId, inc } = ownRecord(state)
  const { term, committee } = candidacy
  if (isBound(turn)) {
    withdraw(turn, candidacy)
    retry(turn)
    return
  }
  candidacy.sentAt = now
  candidacy.granted.add(ownSeat(state))
  promiseTo(turn, peerId, term)
  const { ballot, lease } = state.profile
  // Declared electors need time to persist their votes.
  setTimer(turn, 'ballot', now + (state.elector === undefined ? ballot : Math.max(ballot, lease / 2)))
  const claim = election.claim ?? null
  sendToOthers(turn, committee, { type: 'vote', term, inc, claim, ...electorateOfVotes(state) })
  countVotes(turn, candidacy)
}

/** Abandons a candidacy and releases its voters. */
export function withdraw(turn: Turn, { phase, term, granted }: Candidacy): void {
  const { state } = turn
  const { election } = state
  const { peerId } = ownRecord(state)
  election.candidacy = undefined
  clearTimer(turn, 'ballot')
  // An arbiter that ran again still depends on its voters' promises.
  if (phase === 'asking' || election.leadership !== undefined) return
  if (election.promise?.to === peerId) election.promise = undefined
  for (const seat of granted) sendTo(turn, seat, { type: 'release', term })
}

/** Schedules a retry after the members that have not tried yet. */
export function retry(turn: Turn): void {
  const { state, now, rng } = turn
  const rank = rankOf(state, committeeOf(state))
  clearTimer(turn, 'election')
  setTimer(turn, 'election', now + state.profile.rankDelay * (2 + rank + rng() * 4))
}

/** Sends a message to a seat's holder, unless that is this root. */
export function sendTo(turn: Turn, seat: string, message: Message): void {
  const to = holderOf(turn.state, seat)
  if (to !== undefined && to !== ownRecord(turn.state).peerId) send(turn, to, message)
}

/** Whether a promise forbids this root's candidacy. The arbiter itself may run again. */
function isBound(turn: Turn): boolean {
  const { state } = turn
  return state.election.leadership === undefined && promised(turn, ownRecord(state).peerId)
}

function newCandidacy({ state, now }: Turn, committee: readonly string[]): Candidacy {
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

function sendToOthers(turn: Turn, committee: readonly string[], message: Message): void {
  const own = ownSeat(turn.state)
  for (const seat of committee) if (seat !== own) sendTo(turn, seat, message)
}

function becomeCandidate(turn: Turn, candidacy: Candidacy): void {
  const { state } = turn
  const { election, elector } = state
  const { peerId, inc } = ownRecord(state)
  const { term, granted, refused } = candidacy
  if (
    elector?.pendingWrite !== undefined ||
    (election.voted !== undefined && term <= election.voted.term) ||
    isBound(turn)
  ) {
    // Since the PreVote, this root has voted for another candidate or acknowledged a late heartbeat.
    withdraw(turn, candidacy)
    retry(turn)
    return
  }
  state.counters.elections++
  emit(turn, { type: 'stands', term })
  chooseTermOffset(election, turn.now)
  candidacy.offset = election.offset
  candidacy.phase = 'standing'
  granted.clear()
  refused.clear()
  election.term = Math.max(election.term, term)
  election.voted = { term, candidate: peerId, inc }
  if (elector === undefined) requestVotes(turn, candidacy)
  else {
    clearTimer(turn, 'ballot')
    persistVote(turn, elector, term, { peerId, inc }, { do: 'stand', candidacy })
  }
}

function becomeLeader(turn: Turn, candidacy: Candidacy): void {
  const { state } = turn
  const { election } = state
  const { peerId, inc } = ownRecord(state)
  const token = { term: candidacy.term, inc, peerId }
  const before = election.claim?.held === true ? election.claim.token.peerId : undefined
  // The voters may have acknowledged its heartbeats until now, even if none reached this root.
  const former = before === undefined ? undefined : { peerId: before, until: turn.now + promiseLength(state, before) }
  election.candidacy = undefined
  election.rival = undefined
  clearTimer(turn, 'ballot')
  election.claim = { token, held: true, ...electorateOfClaims(state), ...firstStanding(turn) }
  election.leadership = beginLeadership(turn, token, candidacy, former)
  turn.review = true
  enqueueLeaderClaim(turn, 'mesh')
  flush(turn)
}
