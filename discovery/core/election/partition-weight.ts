import { noteMissing } from '../leases/missing-roots.ts'
import type { Change } from '../registry/change.ts'
import { enqueueLeaderClaim } from '../state/outbox.ts'
import { ownRecord, type CoreState, type Step } from '../state/state.ts'
import type { LeaderClaim, Standing } from '../state/token.ts'

/*
 * A partitioned mesh has one elastic arbiter per side, and each publishes the size of its side. `weight` decides which
 * stays when the partition heals. `provisional` warns users that they are on the smaller side.
 */

/** The relative change in weight at which the arbiter republishes it. */
const republishThreshold = 1 / 8

/** Updates the view after each change to a root. */
export function noteRoot(step: Step, change: Change): void {
  const { state, now } = step
  const { view } = state.election
  const visible = state.registry.rootCount
  noteMissing(step, change)
  if (change.type !== 'down') view.stable = Math.max(view.stable, visible)
  else if (change.why === 'dead') view.lostAt = now
  else view.stable = Math.max(visible, view.stable - 1)
  slide(step)
}

/** Roots that have been on this side of the mesh for at least two leases. */
function weigh(step: Step): number {
  slide(step)
  const { least, leastBefore } = step.state.election.view
  return Math.min(least, leastBefore)
}

/** A new arbiter's standing; none in a declared electorate. */
export function firstStanding(step: Step): { standing?: Standing } {
  if (step.state.quorum !== undefined) return {}
  return { standing: { rev: 0, weight: weigh(step), provisional: isProvisional(step) } }
}

/** Republishes the arbiter's standing if it changed. */
export function reviewStanding(step: Step, mayWeigh: boolean): void {
  const { state } = step
  const { claim } = state.election
  if (claim?.standing === undefined || !claim.held || claim.token.peerId !== ownRecord(state).peerId) return
  const { rev, weight: before, provisional: wasProvisional } = claim.standing
  const provisional = isProvisional(step)
  const weight = mayWeigh ? weigh(step) : before
  if (provisional === wasProvisional && Math.abs(weight - before) <= before * republishThreshold) return
  state.election.claim = { ...claim, standing: { rev: rev + 1, weight, provisional } }
  enqueueLeaderClaim(step, 'mesh')
}

/** Whether our arbiter's side has more roots than theirs. */
export function outweighs(ours: LeaderClaim, theirs: LeaderClaim): boolean {
  return ours.standing !== undefined && theirs.standing !== undefined && ours.standing.weight > theirs.standing.weight
}

/** Whether fewer than half of the last stable view's roots remain. */
function isProvisional({ state, now }: Step): boolean {
  const { view } = state.election
  const visible = state.registry.rootCount
  // Roots lost this long ago are not expected back.
  if (now - view.lostAt >= state.profile.tombstoneTtl) view.stable = visible
  return 2 * visible < view.stable
}

/** Tracks the minimum over two windows of two leases each, so growth counts late and shrinkage at once. */
function slide({ state, now }: Step): void {
  const { view } = state.election
  const span = 2 * state.profile.lease
  const visible = state.registry.rootCount
  if (now - view.windowAt >= span) {
    view.leastBefore = now - view.windowAt < 2 * span ? view.least : visible
    view.least = visible
    view.windowAt = now
  }
  view.least = Math.min(view.least, visible)
}

/** Whether the known arbiter reports that it is on the smaller side. */
export function saysProvisional({ election }: CoreState): boolean {
  return election.claim?.held === true && election.claim.standing?.provisional === true
}
