import { withdraw } from './candidacy.ts'
import { mergeLeaderClaim } from './follow-leader.ts'
import { electorateOfVotes, isSameElectorate, isEligible, promised, promiseTo, takesPart } from '../state/electorate.ts'
import type { Ballot, PreVote, Vote } from '../state/election-messages.ts'
import { persistVote } from '../state/persist.ts'
import { send, type Turn } from '../state/state.ts'
import { isPlausibleTerm } from './terms.ts'

/** Answers whether this actor would vote for a candidate. */
export function onPreVote(turn: Turn, from: string, { term, inc, electorate }: PreVote): void {
  const { state } = turn
  const ours = isSameElectorate(turn, from, electorate, electorateOfVotes(state).electorate)
  const granted = ours && mayVote(turn, from, inc) && term > state.election.term && isPlausibleTerm(turn, term)
  answer(turn, from, 'prevoted', term, granted)
}

/** Grants or refuses a vote. A declared elector persists the vote before sending it. */
export function onVote(turn: Turn, from: string, { term, inc, electorate, claim: theirs }: Vote): void {
  const { state } = turn
  const { election, elector } = state
  const ours = isSameElectorate(turn, from, electorate, electorateOfVotes(state).electorate)
  if (ours) mergeLeaderClaim(turn, theirs, from)
  const { voted, claim, candidacy } = election
  const again = voted !== undefined && term === voted.term && voted.candidate === from && voted.inc === inc
  if (again && elector?.pendingWrite !== undefined) return
  const fresh = again || voted === undefined || term > voted.term
  const open = claim === undefined || term > claim.token.term
  const granted =
    ours && mayVote(turn, from, inc) && fresh && open && term >= election.term && isPlausibleTerm(turn, term)
  if (!granted || (elector?.pendingWrite !== undefined && !again)) {
    answer(turn, from, 'voted', term, false)
    return
  }
  if (candidacy !== undefined) withdraw(turn, candidacy)
  election.voted = { term, candidate: from, inc }
  election.term = term
  promiseTo(turn, from, term)
  turn.review = true
  const isKept = elector?.persisted?.term === term && elector.persisted.candidate?.peerId === from
  if (elector === undefined || isKept) answer(turn, from, 'voted', term, true)
  else persistVote(turn, elector, term, { peerId: from, inc }, { do: 'vote', to: from, term })
}

/** Sends a persisted vote, unless it was superseded during the write. */
export function giveVote(turn: Turn, to: string, term: number): void {
  const { state, now } = turn
  const { voted, claim, promise } = state.election
  const stands = voted?.term === term && voted.candidate === to && (claim === undefined || term > claim.token.term)
  const free = promise === undefined || promise.to === to || now >= promise.until
  if (stands && free) promiseTo(turn, to, term)
  answer(turn, to, 'voted', term, stands && free && takesPart(state))
}

function mayVote(turn: Turn, candidate: string, inc: number): boolean {
  const { state } = turn
  if (!takesPart(state) || state.elector?.settled === false) return false
  if (!isEligible(state, candidate, inc)) {
    state.counters.foreignVotes++
    return false
  }
  return !promised(turn, candidate)
}

export function answer(turn: Turn, to: string, type: Ballot['type'], term: number, granted: boolean): void {
  const { term: seen, claim } = turn.state.election
  send(turn, to, { type, term, granted, seen, ...electorateOfVotes(turn.state), claim: claim ?? null })
}
