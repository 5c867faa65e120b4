// A voter promises to vote for no other candidate for one lease. An arbiter's lease rests on those promises.
import type { Incarnation } from './seat-state.ts'
import type { CoreState, Step } from './state.ts'

export function promiseTo({ state, now }: Step, { peerId, inc }: Incarnation, term: number): void {
  const { election, seat, profile } = state
  for (const [other, { until }] of election.promises) if (now >= until) election.promises.delete(other)
  // A heartbeat may follow a vote for its sender's next term.
  const last = election.promises.get(peerId) ?? { term, until: 0 }
  const until = Math.max(now + profile.lease, last.until)
  election.promises.set(peerId, { inc, term: Math.max(term, last.term), until })
  if (seat !== undefined) seat.boundTo = { peerId, inc }
}

/** Whether a vote for this candidate is forbidden, by a promise to another or by the presence of another arbiter. */
export function promised(step: Step, candidate: string): boolean {
  return step.now < boundUntil(step, candidate)
}

/** Until when a vote for this candidate is forbidden; -Infinity when it is not. */
export function boundUntil({ state }: Step, candidate: string): number {
  const { promises, claim, quietUntil, leadership, hasCommittee, awakeAt } = state.election
  if (leadership !== undefined) return Infinity
  const binds = (to: Incarnation): boolean => to.peerId !== candidate && !hasEnded(state, to)
  let bound = hasCommittee ? awakeAt : -Infinity
  for (const [peerId, { inc, until }] of promises) if (binds({ peerId, inc })) bound = Math.max(bound, until)
  return claim?.held === true && binds(claim.token) ? Math.max(bound, quietUntil) : bound
}

/**
 * Whether a root has left, or its process was seen to exit. A verdict is not enough: an arbiter behind a firewall
 * refuses dials, and may still lead.
 */
function hasEnded({ registry, exitedRoots, links }: CoreState, { peerId, inc }: Incarnation): boolean {
  const end = registry.tombstone(peerId)
  if (end?.state === 'left' && end.inc >= inc) return true
  return exitedRoots.get(peerId) === inc && !links.has(peerId)
}
