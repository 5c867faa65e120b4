import type { Elector, Keeping } from './election-state.ts'
import type { KeptVotes } from './quorum.ts'
import type { Turn } from './state.ts'

/** Requests a vote file write and records the action that follows it. One at a time. */
export function keep(turn: Turn, elector: Elector, votes: KeptVotes, next: Keeping['next']): void {
  const id = ++elector.writes
  elector.keeping = { id, votes, next }
  turn.effects.push({ type: 'persist', id, votes })
}

/** Persists a vote with the current roll. */
export function keepVote(
  turn: Turn,
  elector: Elector,
  term: number,
  candidate: { readonly peerId: string; readonly inc: number },
  next: Keeping['next'],
): void {
  keep(turn, elector, { roll: elector.roll ?? [], settled: elector.settled, term, candidate }, next)
}
