import { withdraw } from './candidacy.ts'
import { mergeLeaderClaim } from './follow-leader.ts'
import { electorateOfVotes, isSameElectorate, isEligible, promised, promiseTo, takesPart } from '../state/electorate.ts'
import type { Ballot, PreVote, Vote } from '../state/election-messages.ts'
import { persistVote } from '../state/persist.ts'
import { send, type Step } from '../state/state.ts'
import { isPlausibleTerm } from './terms.ts'

/** Answers whether this actor would vote for a candidate. */
export function onPreVote(step: Step, from: string, { term, inc, electorate }: PreVote): void {
  const { state } = step
  const ours = isSameElectorate(step, from, electorate, electorateOfVotes(state).electorate)
  const granted = ours && mayVote(step, from, inc) && term > state.election.term && isPlausibleTerm(step, term)
  answer(step, from, 'prevoted', term, granted)
}

/** Grants or refuses a vote. A declared elector persists the vote before sending it. */
export function onVote(step: Step, from: string, { term, inc, electorate, claim: theirs }: Vote): void {
  const { state } = step
  const { election, elector } = state
  const ours = isSameElectorate(step, from, electorate, electorateOfVotes(state).electorate)
  if (ours) mergeLeaderClaim(step, theirs, from)
  const { voted, claim, candidacy } = election
  const again = voted !== undefined && term === voted.term && voted.candidate === from && voted.inc === inc
  if (again && elector?.pendingWrite !== undefined) return
  const fresh = again || voted === undefined || term > voted.term
  const open = claim === undefined || term > claim.token.term
  const granted =
    ours && mayVote(step, from, inc) && fresh && open && term >= election.term && isPlausibleTerm(step, term)
  if (!granted || (elector?.pendingWrite !== undefined && !again)) {
    answer(step, from, 'voted', term, false)
    return
  }
  if (candidacy !== undefined) withdraw(step, candidacy)
  election.voted = { term, candidate: from, inc }
  election.term = term
  promiseTo(step, from, term)
  step.review = true
  const isKept = elector?.persisted?.term === term && elector.persisted.candidate?.peerId === from
  if (elector === undefined || isKept) answer(step, from, 'voted', term, true)
  else persistVote(step, elector, term, { peerId: from, inc }, { do: 'vote', to: from, term })
}

/** Sends a persisted vote, unless it was superseded during the write. */
export function giveVote(step: Step, to: string, term: number): void {
  const { state, now } = step
  const { voted, claim, promise } = state.election
  const stands = voted?.term === term && voted.candidate === to && (claim === undefined || term > claim.token.term)
  const free = promise === undefined || promise.to === to || now >= promise.until
  if (stands && free) promiseTo(step, to, term)
  answer(step, to, 'voted', term, stands && free && takesPart(state))
}

function mayVote(step: Step, candidate: string, inc: number): boolean {
  const { state } = step
  if (!takesPart(state) || state.elector?.settled === false) return false
  if (!isEligible(state, candidate, inc)) {
    state.counters.foreignVotes++
    return false
  }
  return !promised(step, candidate)
}

export function answer(step: Step, to: string, type: Ballot['type'], term: number, granted: boolean): void {
  const { term: seen, claim } = step.state.election
  send(step, to, { type, term, granted, seen, ...electorateOfVotes(step.state), claim: claim ?? null })
}
