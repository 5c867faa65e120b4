import type { Ballot, Heartbeat, PreVote, Vote } from '../state/election-messages.ts'
import { electorateOfVotes, isSameElectorate, takesPart } from '../state/electorate.ts'
import { promised, promiseTo } from '../state/promises.ts'
import { isNewer, isSameRoll, versionOf } from '../state/roll.ts'
import { ownRecord, send, type Step } from '../state/state.ts'
import { compareTokens } from '../state/token.ts'
import { withdraw } from './candidacy.ts'
import { mergeLeaderClaim } from './follow-leader.ts'
import { vouchesFor } from './founding.ts'
import { mergeRoll, newsOfRoll } from './learn-roll.ts'
import { mayVoteInCommittee } from './oldest-roots.ts'
import { holdsSeat, isVoteStored, storedRoll } from './seat.ts'
import { isPlausibleTerm } from './terms.ts'

/** Answers whether this root would vote for a candidate. */
export function onPreVote(step: Step, from: string, request: PreVote): void {
  const { term } = request
  const granted = mayVote(step, from, request) && term > step.state.election.term && isPlausibleTerm(step, term)
  answer(step, from, request, { granted })
}

/** Grants or refuses a vote. A seat's vote is stored before it is sent. */
export function onVote(step: Step, from: string, request: Vote): void {
  const { state } = step
  const { election, seat } = state
  const { term, inc } = request
  const isEligible = mayVote(step, from, request)
  const { voted, claim, candidacy } = election
  const again = term === voted?.term && voted.candidate === from && voted.inc === inc
  const isFresh = (again || term > (voted?.term ?? 0)) && term > (claim?.token.term ?? 0) && term >= election.term
  if (!isEligible || !isFresh || !isPlausibleTerm(step, term)) return answer(step, from, request, { granted: false })
  if (candidacy !== undefined) withdraw(step, candidacy)
  election.voted = { term, candidate: from, inc }
  election.term = term
  promiseTo(step, { peerId: from, inc }, term)
  step.review = true
  if (seat === undefined || seat.turn === 0 || isVoteStored(state))
    return answer(step, from, request, { granted: true })
  seat.waiting.set('vote', { from, message: request })
  // The last release has no rounds, and would take this for a refusal.
  if (request.round !== undefined) answer(step, from, request, { granted: false, isWriting: true })
}

/** Acknowledges a heartbeat, promising not to vote for another candidate for one lease. */
export function onHeartbeat(step: Step, from: string, message: Heartbeat): void {
  const { state, now } = step
  const { election, seat } = state
  const { token, beat, electorate, roll } = message
  if (token.peerId !== from || ownRecord(state).parent !== undefined || state.leaving) return
  mergeLeaderClaim(step, { token, held: true, electorate }, from)
  const { claim } = election
  if (claim === undefined || compareTokens(claim.token, token) !== 0 || claim.electorate !== electorate) return
  // This term is known to be over, so notify the sender.
  if (!claim.held) return send(step, from, { type: 'facts', facts: [], claim })
  mergeRoll(step, from, message)
  election.quietUntil = now + state.profile.lease
  election.beaten = { by: from, until: election.quietUntil }
  if (promised(step, from)) return
  promiseTo(step, token, token.term)
  if (seat === undefined || !holdsSeat(step)) return send(step, from, { type: 'beaten', token, beat })
  // The lease does not wait for the roll to be stored. A second answer says when it is.
  const stored = versionOf(storedRoll(state))
  const isStoring = roll !== undefined && isSameRoll(roll, election.roll) && !isSameRoll(roll, stored)
  if (isStoring || !isVoteStored(state)) seat.waiting.set('beat', { from, message })
  if (isVoteStored(state))
    send(step, from, { type: 'beaten', token, beat, seat: seat.id, stored, voted: election.voted?.term })
}

/** Answers the requests that have waited for a write. */
export function answerWaiting(step: Step): void {
  const waiting = [...(step.state.seat?.waiting.values() ?? [])]
  step.state.seat?.waiting.clear()
  for (const { from, message } of waiting) {
    // A promise that has ended meanwhile is not given again.
    if (!step.state.election.promises.has(from)) continue
    if (message.type === 'vote') onVote(step, from, message)
    else onHeartbeat(step, from, message)
  }
}

function mayVote(step: Step, from: string, { inc, electorate, claim, roll, founders }: PreVote | Vote): boolean {
  const { state, now } = step
  const { election, registry, seat } = state
  if (!isSameElectorate(step, from, electorate)) return false
  mergeLeaderClaim(step, claim, from)
  if (!takesPart(state) || registry.get(from)?.inc !== inc) return false
  if (roll === undefined && founders === undefined) return mayVoteInCommittee(step, from) && !promised(step, from)
  if (election.hasCommittee && roll === undefined) return false
  return now >= (seat?.retryAt ?? now) && !isNewer(election.roll, roll) && !promised(step, from)
}

function answer(step: Step, to: string, request: PreVote | Vote, verdict: Pick<Ballot, 'granted' | 'isWriting'>): void {
  const { state } = step
  const { term: seen, claim = null, roll } = state.election
  const { type, term, round, founders } = request
  send(step, to, {
    type: type === 'vote' ? 'voted' : 'prevoted',
    term,
    round,
    ...verdict,
    seen,
    claim,
    seat: holdsSeat(step) ? state.seat?.id : undefined,
    vouches: founders && vouchesFor(state, to, founders),
    ...electorateOfVotes(state),
    ...((founders !== undefined || isNewer(roll, request.roll)) && newsOfRoll(step)),
  })
}
