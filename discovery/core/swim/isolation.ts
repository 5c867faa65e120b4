import type { Digest } from '../registry/fact.ts'
import type { DialOutcome } from '../state/input.ts'
import { enqueue } from '../state/outbox.ts'
import type { CoreState, NeighbourLink, Step } from '../state/state.ts'

/*
 * A root that has lost most of its mesh was probably cut off, and has declared live roots dead. If it spread those
 * notices on its return, each root would gossip a refutation: n² messages. So it first dials a sample of the lost
 * roots, and retracts its notices if most answer.
 */

/** The ratio of lost to remaining roots at which this root may be the one that was cut off. */
const mostOfAMesh = 2

/**
 * Whether to postpone syncing with a neighbour that sees more actors, because this root has lost most of its mesh. The
 * neighbour's view proves nothing: it may be cut off too and not have noticed yet.
 */
export function shouldDeferSync(step: Step, link: NeighbourLink, digest: Digest): boolean {
  const { state, now } = step
  if (!hasLostMostRoots(state) || digest.count <= state.registry.digest.count) {
    link.ahead = undefined
    return false
  }
  link.ahead ??= 'unsettled'
  if (link.ahead === 'settled') return false
  if (state.sample === undefined) {
    state.sample = { open: new Set(), balance: 0 }
    state.lostAt = now
    step.review = true
  }
  return true
}

/** Records the result of dialling a lost root. Returns true if that decides the sample. */
export function noteSample(step: Step, peerId: string, outcome: DialOutcome): boolean {
  const { sample } = step.state
  if (sample?.open.delete(peerId) !== true) return false
  sample.balance += outcome === 'reached' ? 1 : -1
  return reviewSample(step)
}

/** Decides the sample once the pending dials cannot change the result. */
export function reviewSample(step: Step): boolean {
  const { state } = step
  const { sample, links, lost, registry, counters, own } = state
  if (sample === undefined) return false
  const isBack = sample.balance > sample.open.size
  if (!isBack && -sample.balance < sample.open.size) return false
  state.sample = undefined
  step.review = true
  for (const link of links.values()) if (link.ahead === 'unsettled') link.ahead = 'settled'
  if (!isBack || !hasLostMostRoots(state)) return true
  counters.returns++
  for (const peerId of lost.keys()) registry.revive(peerId)
  // Republish: an earlier refutation may have reached only this side of the partition.
  if (own !== undefined) enqueue(step, 'mesh', { kind: 'record', known: own })
  return true
}

function hasLostMostRoots({ lost, registry, liveness }: CoreState): boolean {
  return Math.min(lost.size, registry.ended) >= mostOfAMesh * (liveness.rings.others + 1)
}
