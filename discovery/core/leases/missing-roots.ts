import type { Change } from '../registry/change.ts'
import { ownRecord, type CoreState, type Turn } from '../state/state.ts'

/*
 * A root cannot tell whether the roots that it misses have ended, or have a mesh of their own that grants the same
 * names. It can only say so. Of two sides, one has at most half of the roots, or has never met a root that it was told of.
 */

/** Says which roots this one misses, as in `misses 2 of the 3 roots that it knew`. Undefined if it has no such doubt. */
export function missingRoots(state: CoreState, now: number): string | undefined {
  const { registry, election, profile, arbiter, missingSeeds } = state
  const { expected, lostAt } = election.view
  if (2 * registry.rootCount <= expected && now - lostAt < profile.tombstoneTtl)
    return `misses ${expected - registry.rootCount} of the ${expected} roots that it knew`
  // A root that has found another arbiter has found a mesh, whatever has become of its other seeds.
  if (missingSeeds.size === 0 || (arbiter !== null && arbiter.peerId !== ownRecord(state).peerId)) return undefined
  return `misses ${[...missingSeeds].join(' and ')}`.slice(0, state.limits.missingText)
}

/** Counts the roots that should be there. Call it before the time of a death is noted. */
export function expectRoot({ state, now }: Turn, change: Change): void {
  const { view } = state.election
  const visible = state.registry.rootCount
  const { peerId, inc } = change.record
  if (now - view.lostAt >= state.profile.tombstoneTtl) view.expected = change.type === 'down' ? visible + 1 : visible
  if (change.type !== 'down') view.expected = Math.max(view.expected, visible)
  else if (change.why !== 'dead' || state.exitedRoots.get(peerId) === inc) expectOneFewer(state)
}

/** A root has certainly ended. */
export function expectOneFewer({ election: { view }, registry }: CoreState): void {
  view.expected = Math.max(registry.rootCount, view.expected - 1)
}
