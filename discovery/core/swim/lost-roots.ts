import { jitter } from '../../../node/async/backoff.ts'
import { evictOldest } from '../../../node/async/bounded.ts'
import { reviewSample } from './isolation.ts'
import type { Lost } from '../state/liveness.ts'
import { type CoreState, ownRecord, type Step } from '../state/state.ts'

/** Above this many roots, each redials lost roots proportionally less often. */
const lostDialers = 32
/** The highest multiplier of redials for a root that has lost most of its mesh. */
export const MAX_REDIAL_MULTIPLIER = 64
/** The multiplier grows by one for this many lost roots per remaining root. */
const mostOfAMesh = 8
const localAddress = /^\/(ip4\/127\.|ip6\/::1\/|unix\/|memory\/)/

/** Keeps addresses for redialling, so that a partition heals even if it existed at start-up. */
export function keepAddresses(
  { state, now }: Step,
  { peerId, addrs }: { readonly peerId: string; readonly addrs: readonly string[] },
  was: Lost['was'] = (state.lost.get(peerId) ?? state.refusing.get(peerId))?.was,
): void {
  // A child links only to its parent.
  if (addrs.length === 0 || ownRecord(state).parent !== undefined) return
  state.lost.set(peerId, { was, addrs, until: now + state.profile.lostTtl, refusals: 0, link: state.links.get(peerId) })
  evictOldest(state.lost, state.limits.lost)
}

/**
 * Sets a lost root aside once its port keeps refusing. It has probably ended, but a firewall or a restart looks the same.
 * A root that only this machine can dial is forgotten, because the rendezvous shows it if it lives.
 */
export function onLostRefused({ state }: Step, peerId: string): void {
  const lost = state.lost.get(peerId)
  if (lost === undefined || ++lost.refusals < state.limits.refusals) return
  state.lost.delete(peerId)
  if (areLocal(lost.addrs)) return
  state.refusing.set(peerId, lost)
  evictOldest(state.refusing, state.limits.refusing)
}

/** Whether only their own machine can dial these addresses. */
export function areLocal(addrs: readonly string[]): boolean {
  return addrs.every((address) => localAddress.test(address))
}

/** How many times less often a root dials absent ones. The rest of a large mesh dials too, and one contact is enough. */
export function redialSlowdown({ liveness }: CoreState): number {
  return Math.max(1, liveness.rings.others / lostDialers)
}

/** Dials some lost roots. Returns the time of the next attempt. */
export function dialLost(step: Step): number {
  const { state, now, rng } = step
  const { lost, limits, profile } = state
  if (lost.size + state.refusing.size === 0) {
    state.lostAt = Infinity
    return Infinity
  }
  const pause = profile.lostRetry * redialSlowdown(state)
  // After a split, one root should dial soon, at the pace of the remaining mesh rather than the original one.
  if (state.lostAt > now + 1.5 * pause) state.lostAt = now + pause * rng()
  if (now < state.lostAt) return state.lostAt
  state.lostAt = now + jitter(pause, rng())
  // Roots that were cut off together must find each other among all the lost roots.
  const left = state.liveness.rings.others + 1
  const eager = Math.max(1, Math.min(MAX_REDIAL_MULTIPLIER, Math.floor(lost.size / (mostOfAMesh * left))))
  // Sample at random: roots that were lost together are adjacent, so a run would be biased.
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
      step.effects.push({ type: 'dial', peerId, addrs, within: profile.dialTimeout })
    }
  }
  dialRefusing(step)
  // The sample may be empty.
  reviewSample(step)
  return state.lostAt
}

/** Dials one of the roots that were set aside, in turn. */
function dialRefusing({ state, now, effects }: Step): void {
  const { refusing, profile } = state
  const [next] = refusing
  if (next === undefined) return
  const [peerId, lost] = next
  refusing.delete(peerId)
  if (now >= lost.until || state.banned.has(peerId)) return
  refusing.set(peerId, lost)
  if (!state.dials.has(peerId)) effects.push({ type: 'dial', peerId, addrs: lost.addrs, within: profile.dialTimeout })
}
