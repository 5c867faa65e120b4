import { committeeOf, electorateOfClaims, electorateOfVotes, holderOf, ownSeat, promised } from '../state/electorate.ts'
import type { Candidacy } from '../state/election-state.ts'
import { keepVote } from '../state/persist.ts'
import { flush, tellClaim } from '../state/outbox.ts'
import { beginReign } from './leadership.ts'
import { firstStanding } from './partition-weight.ts'
import { arm, disarm, emit, ownRecord, send } from '../state/state.ts'
import type { Turn } from '../state/state.ts'
import type { Message } from '../state/messages.ts'
import { majority } from '../state/token.ts'

/** Starts a candidacy with a PreVote round. */
export function ask(turn: Turn, committee: readonly string[]): void {
  const { state, now } = turn
  const candidacy = newCandidacy(turn, committee)
  disarm(turn, 'election')
  arm(turn, 'ballot', now + state.profile.ballot)
  const { inc } = ownRecord(state)
  sendToOthers(turn, committee, { type: 'prevote', term: candidacy.term, inc, ...electorateOfVotes(state) })
  count(turn, candidacy)
}

/** Starts a candidacy without a PreVote, after a handover (Raft's TimeoutNow). */
export function standAtOnce(turn: Turn, committee: readonly string[]): void {
  const candidacy = newCandidacy(turn, committee)
  disarm(turn, 'election')
  stand(turn, candidacy)
}

/** Advances on a majority, and withdraws when a majority is impossible. */
export function count(turn: Turn, candidacy: Candidacy): void {
  const { committee, granted, refused, phase } = candidacy
  const needed = majority(committee.length)
  if (granted.size >= needed) {
    if (phase === 'asking') stand(turn, candidacy)
    else win(turn, candidacy)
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
  election.promise = { to: peerId, term, until: now + state.profile.lease }
  const { ballot, lease } = state.profile
  // Declared electors need time to persist their votes.
  arm(turn, 'ballot', now + (state.elector === undefined ? ballot : Math.max(ballot, lease / 2)))
  const claim = election.claim ?? null
  sendToOthers(turn, committee, { type: 'vote', term, inc, claim, ...electorateOfVotes(state) })
  count(turn, candidacy)
}

/** Abandons a candidacy and releases its voters. */
export function withdraw(turn: Turn, { phase, term, granted }: Candidacy): void {
  const { state } = turn
  const { election } = state
  const { peerId } = ownRecord(state)
  election.candidacy = undefined
  disarm(turn, 'ballot')
  // An arbiter that ran again still depends on its voters' promises.
  if (phase === 'asking' || election.reign !== undefined) return
  if (election.promise?.to === peerId) election.promise = undefined
  for (const seat of granted) sendTo(turn, seat, { type: 'release', term })
}

/** Schedules a retry after the members that have not tried yet. */
export function retry(turn: Turn): void {
  const { state, now, rng } = turn
  const rank = Math.max(0, committeeOf(state).indexOf(ownSeat(state)))
  disarm(turn, 'election')
  arm(turn, 'election', now + state.profile.rankDelay * (2 + rank + rng() * 4))
}

/** Sends a message to a seat's holder, unless that is this root. */
export function sendTo(turn: Turn, seat: string, message: Message): void {
  const to = holderOf(turn.state, seat)
  if (to !== undefined && to !== ownRecord(turn.state).peerId) send(turn, to, message)
}

/** Whether a promise forbids this root's candidacy. The arbiter itself may run again. */
function isBound(turn: Turn): boolean {
  const { state } = turn
  return state.election.reign === undefined && promised(turn, ownRecord(state).peerId)
}

function newCandidacy({ state, now }: Turn, committee: readonly string[]): Candidacy {
  const candidacy: Candidacy = {
    phase: 'asking',
    term: state.election.term + 1,
    committee,
    granted: new Set([ownSeat(state)]),
    refused: new Set(),
    sentAt: now,
  }
  state.election.candidacy = candidacy
  return candidacy
}

function sendToOthers(turn: Turn, committee: readonly string[], message: Message): void {
  const own = ownSeat(turn.state)
  for (const seat of committee) if (seat !== own) sendTo(turn, seat, message)
}

function stand(turn: Turn, candidacy: Candidacy): void {
  const { state } = turn
  const { election, elector } = state
  const { peerId, inc } = ownRecord(state)
  const { term, granted, refused } = candidacy
  if (
    elector?.keeping !== undefined ||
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
  candidacy.phase = 'standing'
  granted.clear()
  refused.clear()
  election.term = Math.max(election.term, term)
  election.voted = { term, candidate: peerId, inc }
  if (elector === undefined) requestVotes(turn, candidacy)
  else {
    disarm(turn, 'ballot')
    keepVote(turn, elector, term, { peerId, inc }, { do: 'stand', candidacy })
  }
}

function win(turn: Turn, { term, committee, granted, sentAt }: Candidacy): void {
  const { state } = turn
  const { election } = state
  const { peerId, inc } = ownRecord(state)
  const token = { term, inc, peerId }
  const before = election.claim
  const former = before?.held === true ? { peerId: before.token.peerId, until: election.quietUntil } : undefined
  election.candidacy = undefined
  election.rival = undefined
  disarm(turn, 'ballot')
  election.claim = { token, held: true, ...electorateOfClaims(state), ...firstStanding(turn) }
  election.reign = beginReign(turn, token, committee, granted, sentAt, former)
  turn.review = true
  tellClaim(turn, 'mesh')
  flush(turn)
}
