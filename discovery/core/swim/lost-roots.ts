import { reviewSample } from './isolation.ts'
import { ownRecord } from '../state/state.ts'
import type { Turn } from '../state/state.ts'

/** Roots that dial dead ones at the normal pace; in a larger mesh each does so as much more rarely. */
const lostDialers = 32
/** How many times as many a root dials at a time, at most, that has lost most of its mesh. */
export const EAGERNESS = 64
/** Lost roots for each that is left, itself included, from which on it dials more; twice as many for twice as many. */
const mostOfAMesh = 8

/** So that the parts of a healed mesh find each other, and so do two that could not meet when they started. */
export function keepAddresses(
  { state, now }: Turn,
  { peerId, addrs }: { readonly peerId: string; readonly addrs: readonly string[] },
): void {
  // a child has its parent, and nobody else to find
  if (addrs.length === 0 || ownRecord(state).parent !== undefined) return
  state.lost.set(peerId, { addrs, until: now + state.profile.lostTtl, refusals: 0, link: state.links.get(peerId) })
  if (state.lost.size <= state.limits.lost) return
  for (const oldest of state.lost.keys()) {
    state.lost.delete(oldest)
    break
  }
}

/** Dials some of those that were declared dead; when to do so again. */
export function dialLost(turn: Turn): number {
  const { state, now, rng } = turn
  const { lost, limits, profile } = state
  if (lost.size === 0) {
    state.lostAt = Infinity
    return Infinity
  }
  // the rest of a large mesh dials as well, and one contact is enough
  const pause = profile.lostRetry * Math.max(1, state.liveness.rings.others / lostDialers)
  // half a mesh loses the other half at one moment: somebody has to be the first soon after that, and what is left does not
  // keep to the pace of the whole
  if (state.lostAt > now + 1.5 * pause) state.lostAt = now + pause * rng()
  if (now < state.lostAt) return state.lostAt
  state.lostAt = now + pause * (0.5 + rng())
  // those that were cut off together look for each other among all of them
  const left = state.liveness.rings.others + 1
  const eager = Math.max(1, Math.min(EAGERNESS, Math.floor(lost.size / (mostOfAMesh * left))))
  // at random, and not some in a row: those that were lost together stand together, so that a row has most of them or none
  const all = [...lost.keys()]
  for (let count = Math.min(eager * limits.lostDials, all.length); count > 0; count--) {
    const index = Math.floor(rng() * all.length)
    const peerId = all[index] ?? ''
    all[index] = all.at(-1) ?? ''
    all.pop()
    const { addrs, until, link } = lost.get(peerId) ?? { addrs: [], until: 0, link: undefined }
    if (now >= until) lost.delete(peerId)
    else if (link !== undefined && state.links.get(peerId) === link) continue
    else if (!state.banned.has(peerId) && (state.sample !== undefined || !state.dials.has(peerId))) {
      state.sample?.open.add(peerId)
      turn.effects.push({ type: 'dial', peerId, addrs, within: profile.dialTimeout })
    }
  }
  // there may be none that can be dialled
  reviewSample(turn)
  return state.lostAt
}
