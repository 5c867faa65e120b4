import { jitter } from '../../../node/async/backoff.ts'
import { evictOldest } from '../../../node/async/bounded.ts'
import { endpointsOf } from '../../../node/network/connections/multiaddrs.ts'
import { reviewSample } from './isolation.ts'
import type { PeerHint } from '../state/input.ts'
import type { Lost } from '../state/liveness.ts'
import { type CoreState, ownRecord, type Step } from '../state/state.ts'

/** The roots of a mesh that redial in one interval: one for two lost roots, within these bounds. */
const dialers = { min: 4, max: 32 }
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

/** Returns a test of whether a root is in the mesh, perhaps under a new identity. */
export function presenceIn({ registry }: CoreState): (root: PeerHint) => boolean {
  const taken = new Set([...registry.roots()].flatMap(({ addrs }) => endpointsOf(addrs).slice(0, 1)))
  // A root that restarts with a new identity leaves its old ones in the address book.
  return ({ peerId, addrs }) => registry.get(peerId) !== undefined || taken.has(endpointsOf(addrs)[0] ?? '')
}

/** Dials some absent roots, each at most once. Returns the time of the next round. */
export function dialLost(step: Step): number {
  const { state, now, rng } = step
  if (state.lost.size + state.refusing.size + state.remembered.length === 0) {
    state.lostAt = Infinity
    return Infinity
  }
  const pause = pauseOf(state)
  // After a split, one root should dial soon, at the pace of the remaining mesh rather than the original one.
  if (state.lostAt > now + 1.5 * pause) state.lostAt = now + pause * rng()
  if (now < state.lostAt) return state.lostAt
  state.lostAt = now + jitter(pause, rng())
  const chosen = [...nextRemembered(state), ...nextRefusing(step), ...sampleLost(step)]
  for (const [peerId, addrs] of new Map(chosen.map((root) => [root.peerId, root.addrs])))
    if (state.sample !== undefined || !state.dials.has(peerId))
      step.effects.push({ type: 'dial', peerId, addrs, within: state.profile.dialTimeout })
  // The sample may be empty.
  reviewSample(step)
  return state.lostAt
}

/** The rest of the mesh dials too, and one contact is enough. Many lost roots suggest a partition, so more dial then. */
function pauseOf({ lost, refusing, liveness, profile }: CoreState): number {
  const wanted = Math.max(dialers.min, Math.min(dialers.max, (lost.size + refusing.size) / 2))
  return profile.lostRetry * Math.max(1, liveness.rings.others / wanted)
}

/** Lost roots at random. Those that were lost together are adjacent, so a run would be biased. */
function* sampleLost({ state, now, rng }: Step): Iterable<PeerHint> {
  const { lost, limits } = state
  // Roots that were cut off together must find each other among all the lost roots.
  const left = state.liveness.rings.others + 1
  const eager = Math.max(1, Math.min(MAX_REDIAL_MULTIPLIER, Math.floor(lost.size / (mostOfAMesh * left))))
  const all = [...lost]
  for (let count = Math.min(eager * limits.lostDials, all.length); count > 0; count--) {
    const [peerId, { addrs, until, link }] = all.splice(Math.floor(rng() * all.length), 1)[0]!
    if (now >= until) lost.delete(peerId)
    else if (!state.banned.has(peerId) && (link === undefined || state.links.get(peerId) !== link)) {
      state.sample?.open.add(peerId)
      yield { peerId, addrs }
    }
  }
}

/** One of the roots that were set aside, in turn. */
function nextRefusing({ state: { refusing, banned }, now }: Step): PeerHint[] {
  const [next] = refusing
  if (next === undefined) return []
  const [peerId, lost] = next
  refusing.delete(peerId)
  if (now >= lost.until || banned.has(peerId)) return []
  refusing.set(peerId, lost)
  return [{ peerId, addrs: lost.addrs }]
}

/** The absent roots of the address book in turn. One that has left, or was away for a day, may be unable to dial. */
function nextRemembered(state: CoreState): PeerHint[] {
  const { remembered, banned, limits } = state
  const isPresent = presenceIn(state)
  const absent = remembered.filter((root) => !isPresent(root) && !banned.has(root.peerId) && mayReturn(root))
  const count = Math.min(absent.length, remembered.some(isPresent) ? 1 : limits.rememberedDials)
  return Array.from({ length: count }, () => absent[state.rememberedDials++ % absent.length]!)
}

/** A root without `listen` has a unix socket and a loopback port, and both are new at each start. */
function mayReturn({ addrs }: PeerHint): boolean {
  return endpointsOf(addrs).length > 0 || !addrs.some((address) => address.startsWith('/unix/'))
}
