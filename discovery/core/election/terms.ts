import type { Step } from '../state/state.ts'

/*
 * Terms from peers cannot be verified, so they may raise the local term by at most `termJump` per lease. A higher term
 * is rejected but raises the next lease's ceiling, so a late joiner catches up. Reaching a term of 2^50 would take 2^30
 * leases, more than 50 years.
 */

/** Raises the term to a peer's. Returns false if it is implausibly high. */
export function raiseTerm(step: Step, term: number): boolean {
  if (!isPlausibleTerm(step, term)) return false
  step.state.election.term = Math.max(step.state.election.term, term)
  return true
}

/** Whether a peer's term is within the ceiling. Counts those that are not. */
export function isPlausibleTerm({ state, now }: Step, term: number): boolean {
  const { election, profile, limits, counters } = state
  const { ceiling } = election
  if (term <= election.term) return true
  if (now >= ceiling.until) {
    ceiling.term = (ceiling.pressed ? Math.max(ceiling.term, election.term) : election.term) + limits.termJump
    ceiling.until = now + profile.lease
    ceiling.pressed = false
  }
  if (term <= ceiling.term) return true
  ceiling.pressed = true
  counters.absurdTerms++
  return false
}
