import { requestVotes, withdraw } from './candidacy.ts'
import { callRoll } from './elector-roll.ts'
import { setTimer, clearTimer, type Step } from '../state/state.ts'
import { answer, giveVote } from './voter.ts'

/** Performs the action that was waiting for the write. */
export function onPersisted(step: Step, id: number): void {
  const { state } = step
  const { elector, election } = state
  const pendingWrite = elector?.pendingWrite
  if (elector === undefined || pendingWrite === undefined || pendingWrite.id !== id) return
  const { votes, next } = pendingWrite
  elector.pendingWrite = undefined
  elector.persisted = votes
  step.review = true
  switch (next.do) {
    case 'agree':
      elector.roll = votes.roll
      callRoll(step, elector)
      return
    case 'settle':
      elector.settled = true
      elector.floor = votes.term
      elector.heard.clear()
      election.term = Math.max(election.term, votes.term)
      election.voted = { term: votes.term, candidate: '', inc: 0 }
      // There are no promises in a mesh that never had an arbiter.
      if (votes.term === 0) elector.awakeAt = -Infinity
      clearTimer(step, 'election')
      return
    case 'stand':
      if (election.candidacy === next.candidacy) requestVotes(step, next.candidacy)
      return
    case 'vote':
      giveVote(step, next.to, next.term)
  }
}

/** A vote that could not be persisted is never sent. */
export function onPersistFailed(step: Step, id: number): void {
  const { state, now } = step
  const { elector, election } = state
  const pendingWrite = elector?.pendingWrite
  if (elector === undefined || pendingWrite === undefined || pendingWrite.id !== id) return
  elector.pendingWrite = undefined
  const { next } = pendingWrite
  if (next.do === 'vote') answer(step, next.to, 'voted', next.term, false)
  else if (next.do === 'stand' && election.candidacy === next.candidacy) withdraw(step, next.candidacy)
  if (election.leadership === undefined) setTimer(step, 'election', now + state.profile.lease)
}
