import type { Elector, PendingWrite } from './election-state.ts'
import type { PersistedVotes } from './quorum.ts'
import type { Step } from './state.ts'

/** Requests a vote file write and records the action that follows it. One at a time. */
export function persist(step: Step, elector: Elector, given: PersistedVotes, next: PendingWrite['next']): void {
  const { offset } = step.state.election
  const votes = offset === 0 ? given : { ...given, offset }
  const id = ++elector.writes
  elector.pendingWrite = { id, votes, next }
  step.effects.push({ type: 'persist', id, votes })
}

/** Persists a vote with the current roll. */
export function persistVote(
  step: Step,
  elector: Elector,
  term: number,
  candidate: { readonly peerId: string; readonly inc: number },
  next: PendingWrite['next'],
): void {
  persist(step, elector, { roll: elector.roll ?? [], settled: elector.settled, term, candidate }, next)
}
