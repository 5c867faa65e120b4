import type { CoreState, Step } from '../state/state.ts'
import { MAX_MULTIPLIER, worsen } from './health.ts'

/*
 * Roots that share a few processors all become slow at once. The failure detector would make that worse: a missed probe
 * costs its slow target three handshakes with helpers, and an accusation costs every root two messages. Accusers then
 * also confirm each other for a common cause, so their number says nothing.
 *
 * A root that sees several others alive but slow therefore considers the mesh overloaded. It probes at the lowest rate,
 * asks no helpers, and waits longer for dials and refutations. A closed port is still a verdict at once.
 *
 * One watcher is enough for a verdict, and it may not have seen that much yet. So a single sign of load at a watcher
 * already delays its verdicts. A root that really hangs is then declared dead by another watcher, which has seen none.
 */

/** Only from this many roots on is a mesh ever considered overloaded. In a smaller one, false suspicions are cheap. */
const largeMesh = 20
/** How many roots must be slow: at least this number, and this share of the mesh. */
const slowRoots = { min: 3, share: 0.03 }
/** The share of the probe timeout after which an answer is a sign of load. */
const promptShare = 1 / 6
/** The factor of the dial timeout. A handshake that times out wastes the work of both sides. */
const dialFactor = 4
/** The factor of the longest suspicion timeout, which every suspect then has. */
const suspicionFactor = 2

function isLargeMesh({ liveness }: CoreState): boolean {
  return liveness.rings.others + 1 >= largeMesh
}

export function isOverloaded({ state, now }: Step): boolean {
  return now < state.liveness.overload.until
}

/** Whether the mesh is overloaded, or this root has run late recently. */
export function isShortOfTime(state: CoreState, now: number): boolean {
  const { overload, health } = state.liveness
  return isLargeMesh(state) && now < Math.max(overload.until, health.lagSeenAt + state.profile.suspicion.max)
}

/** Whether a root was slow recently enough to count towards an overload. */
export function wasSlow({ state, now }: Step, peerId: string): boolean {
  const slowAt = state.liveness.overload.slowAt.get(peerId)
  return slowAt !== undefined && now - slowAt <= state.profile.suspicion.max
}

/** Records the round trip of a probe. */
export function noteRoundTrip(step: Step, peerId: string, ms: number): void {
  const { liveness, profile } = step.state
  if (ms > promptShare * profile.probe.timeout) liveness.overload.delayedAt = step.now
  if (ms > profile.probe.timeout) noteSlow(step, peerId)
}

/** Records that a root is alive but slow: it has answered a probe late, or refuted a suspicion. */
export function noteSlow({ state, now }: Step, peerId: string): void {
  if (!isLargeMesh(state)) return
  const { rings, overload } = state.liveness
  const needed = Math.max(slowRoots.min, Math.ceil(slowRoots.share * (rings.others + 1)))
  const memory = state.profile.suspicion.max
  overload.slowAt.delete(peerId)
  overload.slowAt.set(peerId, now)
  for (const [slow, at] of overload.slowAt) {
    if (overload.slowAt.size <= needed && now - at <= memory) break
    overload.slowAt.delete(slow)
  }
  if (overload.slowAt.size < needed) return
  overload.until = now + memory
  worsen(state, MAX_MULTIPLIER)
}

/** Milliseconds that a dial, or a page of a pull, may take. */
export function dialTimeoutOf(step: Step): number {
  return step.state.profile.dialTimeout * (isOverloaded(step) ? dialFactor : 1)
}

/** The earliest time for a verdict on a root that has been suspected since `since`. */
export function earliestVerdict({ state }: Step, since: number): number {
  return Math.min(calmAt(state), since + state.profile.suspicion.max * suspicionFactor)
}

/** Until this time, a recent sign of load counts. A single one is enough. */
export function calmAt(state: CoreState): number {
  if (!isLargeMesh(state)) return -Infinity
  const { overload, health } = state.liveness
  const { max } = state.profile.suspicion
  return Math.max(overload.until, overload.delayedAt + max, health.lagSeenAt + max)
}
