import type { Digest } from '../registry/fact.ts'
import type { DialOutcome } from '../state/input.ts'
import { tell } from '../state/outbox.ts'
import type { CoreState, Link, Turn } from '../state/state.ts'

/*
 * Who has lost most of its mesh was probably cut off from it, alone or with a few others, and calls the living dead. If
 * it told so when it is back, each of them would refute that, and everybody would hear of each refutation: n² messages,
 * because one machine was away. So it finds out first, and takes back what it has said.
 */

/** Lost roots for each that is left, itself included, from which on a root may be the one that was cut off. */
const mostOfAMesh = 2

/**
 * Whether a neighbour is told nothing, and asked nothing, for now: this root has lost most of its mesh, and the neighbour
 * shows more of it. Its word does not settle who is right, since one that was cut off as well shows the others until it
 * has noticed.
 */
export function holdsBack(turn: Turn, link: Link, digest: Digest): boolean {
  const { state, now } = turn
  if (!isStranded(state) || digest.count <= state.registry.digest.count) {
    link.ahead = undefined
    return false
  }
  link.ahead ??= 'unsettled'
  if (link.ahead === 'settled') return false
  if (state.sample === undefined) {
    state.sample = { open: new Set(), balance: 0 }
    state.lostAt = now
    turn.review = true
  }
  return true
}

/** Takes note of how the dial of a lost root ended; gives true when that settles whether the mesh is there again. */
export function noteSample(turn: Turn, peerId: string, outcome: DialOutcome): boolean {
  const { sample } = turn.state
  if (sample?.open.delete(peerId) !== true) return false
  sample.balance += outcome === 'reached' ? 1 : -1
  return reviewSample(turn)
}

/** Settles it as soon as those that have not answered yet cannot change it. */
export function reviewSample(turn: Turn): boolean {
  const { state } = turn
  const { sample, links, lost, registry, counters, own } = state
  if (sample === undefined) return false
  const isBack = sample.balance > sample.open.size
  if (!isBack && -sample.balance < sample.open.size) return false
  state.sample = undefined
  for (const link of links.values()) if (link.ahead === 'unsettled') link.ahead = 'settled'
  if (!isBack || !isStranded(state)) return true
  counters.returns++
  for (const peerId of lost.keys()) registry.revive(peerId)
  // it may have refuted already, among its part, what all others believe
  if (own !== undefined) tell(turn, 'mesh', { kind: 'record', known: own })
  return true
}

function isStranded({ lost, registry, liveness }: CoreState): boolean {
  return Math.min(lost.size, registry.ended) >= mostOfAMesh * (liveness.rings.others + 1)
}
