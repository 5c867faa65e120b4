import { evictOldest } from '../../../node/async/bounded.ts'
import type { Change } from '../registry/change.ts'
import { ownRecord, type CoreState, type Step } from '../state/state.ts'

/*
 * A root cannot tell whether the roots that it misses have ended, or have a mesh of their own that a topic's
 * messages do not reach. It can only say so. Of two sides, one has at most half of the roots, or has never met a root that it was told of.
 *
 * A root that comes after a loss does not count at first, or a short job would make a majority of any side. Once it has
 * stayed for a while, it is taken to replace a lost one.
 */

/** Says which roots this one misses, as in `misses 2 of the 3 roots that it knew`. Undefined if it has no such doubt. */
export function missingRoots(state: CoreState, now: number): string | undefined {
  const { registry, election, profile, arbiter, missingSeeds } = state
  const { missing, newcomers, lostAt } = election.view
  const settled = settledNewcomers(state, now).length
  const [absent, present] = [missing.size - settled, registry.rootCount - (newcomers.size - settled)]
  if (absent > 0 && absent >= present && now - lostAt < profile.tombstoneTtl)
    return `misses ${absent} of the ${absent + present} roots that it knew`
  // A root that has found another arbiter has found a mesh, whatever has become of its other seeds.
  if (missingSeeds.size === 0 || (arbiter !== null && arbiter.peerId !== ownRecord(state).peerId)) return undefined
  return `misses ${[...missingSeeds].join(' and ')}`
}

/** Follows a change to a root. */
export function noteMissing({ state, now }: Step, change: Change): void {
  const { missing, newcomers, lostAt } = state.election.view
  const { peerId, inc } = change.record
  if (now - lostAt >= state.profile.tombstoneTtl) missing.clear()
  for (const settled of settledNewcomers(state, now)) {
    newcomers.delete(settled)
    evictOldest(missing, Math.max(0, missing.size - 1))
  }
  if (change.type === 'up' && !missing.delete(peerId)) newcomers.set(peerId, now)
  if (
    change.type === 'down' &&
    !newcomers.delete(peerId) &&
    change.why === 'dead' &&
    state.exitedRoots.get(peerId) !== inc
  )
    missing.add(peerId)
  evictOldest(missing, state.limits.lost)
  if (missing.size === 0) newcomers.clear()
  if (change.type === 'down' && change.why === 'dead') state.election.view.lostAt = now
}

function settledNewcomers({ election, profile }: CoreState, now: number): string[] {
  return [...election.view.newcomers].flatMap(([peerId, since]) => (now - since >= profile.hiddenTtl ? [peerId] : []))
}
