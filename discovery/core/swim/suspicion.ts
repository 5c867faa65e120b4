import { longerProfile } from '../../records/profile.ts'
import type { ActorRecord } from '../../records/record.ts'
import type { Accusation, EndNotice } from '../registry/fact.ts'
import { isIsolated, suspicionMultiplier } from './health.ts'
import { earliestVerdict, isOverloaded } from './overload.ts'
import type { Suspicion } from '../state/liveness.ts'
import { enqueue } from '../state/outbox.ts'
import { profileOf } from '../state/peer-profiles.ts'
import { setTimer, setTimerBy, dropLink, emit, ownRecord, send, type CoreState, type Step } from '../state/state.ts'
import { declareDead } from './verdict.ts'
import { compareGenerations } from '../registry/version.ts'

/*
 * SWIM's suspicion mechanism (Das et al. 2002): a suspect has time to refute before it is declared dead. As in
 * Lifeguard, the timeout shrinks with the logarithm of the number of independent accusers.
 */

/** The confirmations that reduce the timeout to its minimum (Lifeguard's K). */
export const CONFIRMATIONS = 3

/** A suspect that keeps sending must refute within this many maximum timeouts. */
const SENDING_TIMEOUTS = 2

/** Suspects a root on local evidence and publishes the accusation. */
export function accuse(step: Step, { peerId, inc, rev }: ActorRecord): void {
  const { state } = step
  const by = ownRecord(state).peerId
  const known = state.liveness.suspicions.get(peerId)
  if (known?.own === true && compareGenerations(known, { inc, rev }) === 0) return
  const suspicion = suspect(step, { peerId, inc, rev }, by, false)
  state.counters.suspicions++
  const fact = { kind: 'suspect', accusation: { peerId, inc, rev, by, age: 0 } } as const
  // Further confirmations would not shorten the timeout.
  const useful = suspicion.verdict || isOverloaded(step) ? 0 : confirmations(state)
  if (suspicion.accusers.size <= useful + 1) enqueue(step, 'mesh', fact)
  // Notify the suspect directly (Lifeguard's buddy system).
  send(step, peerId, { type: 'facts', facts: [fact], claim: null })
}

/** Merges another root's accusation. Returns whether it starts a new suspicion. */
export function mergeAccusation(step: Step, { peerId, inc, rev, by, age }: Accusation): boolean {
  const { state, now } = step
  const record = state.registry.get(peerId)
  // Only roots suspect and are suspected.
  if (ownRecord(state).parent !== undefined || record === undefined || record.parent !== undefined) return false
  if (compareGenerations(record, { inc, rev }) !== 0 || by === peerId) return false
  if (!state.registry.hasRoot(by)) {
    // The accuser is across a healing partition. The suspect has now been notified, so do not repeat it.
    state.liveness.notified.set(peerId, { rev, at: now })
    dropQueued(state, peerId)
    return false
  }
  const before = state.liveness.suspicions.get(peerId)
  if (before?.accusers.has(by) === true) return false
  const suspicion = suspect(step, { peerId, inc, rev }, by, false)
  if (before === undefined) suspicion.since = now - Math.min(age, state.profile.suspicion.min / 2)
  schedule(step, suspicion)
  return before === undefined
}

/**
 * Treats a late death notice as a suspicion: it may have been refuted long ago, or come from a healed partition.
 * Returns false if it does not name a live root.
 */
export function suspectInstead(step: Step, { peerId, inc, rev, by }: EndNotice): boolean {
  const { state, now, rng } = step
  const record = state.registry.get(peerId)
  if (ownRecord(state).parent !== undefined || record === undefined || record.parent !== undefined) return false
  if (compareGenerations(record, { inc, rev }) !== 0) return false
  const before = state.liveness.suspicions.get(peerId)
  if (before?.verdict === true) return true
  suspect(step, { peerId, inc, rev }, by, true)
  state.liveness.toVerify.add(peerId)
  step.review = true
  // Gossip it, since the suspect may have no neighbour on this side. Many roots learn of it at once, so deduplicate.
  if (before !== undefined || wasNotified(step, peerId, rev)) return true
  state.liveness.notified.set(peerId, { rev, at: now })
  enqueue(step, 'mesh', { kind: 'suspect', accusation: { peerId, inc, rev, by, age: 0 } }, rng() / 2)
  return true
}

/** Starts a suspect's timeout again, because on a slow link probes and refutations wait behind data. */
export function onReceived({ state, now }: Step, peerId: string): void {
  const suspicion = state.liveness.suspicions.get(peerId)
  if (suspicion !== undefined) suspicion.receivedAt = now
}

/**
 * Handles expired suspicions. Only a suspect's monitors declare it dead; roots that merely received the accusation drop
 * it. Otherwise any root that missed the refutation would declare a live root dead.
 */
export function onSuspicionTimer(step: Step): void {
  const { state, now } = step
  declareAllDeadIfIsolated(step)
  const watched = state.liveness.rings.successors(() => state.registry.roots())
  let next = Infinity
  for (const suspicion of state.liveness.suspicions.values()) {
    suspicion.deadline = Math.max(
      suspicion.deadline,
      earliestVerdict(step, suspicion.since),
      silentAt(state, suspicion),
    )
    if (now < suspicion.deadline) {
      next = Math.min(next, suspicion.deadline)
      continue
    }
    state.liveness.suspicions.delete(suspicion.peerId)
    const record = state.registry.get(suspicion.peerId)
    if (record === undefined || compareGenerations(record, suspicion) !== 0) continue
    if (!suspicion.verdict && !(suspicion.own && watched.includes(suspicion.peerId))) continue
    declareDead(step, record)
    // The link is useless.
    dropLink(step, suspicion.peerId)
    widenReach(step)
  }
  if (next < Infinity) setTimer(step, 'suspicion', next)
}

/** Shortens timeouts when too few roots remain to confirm a suspicion. */
export function reviewSuspicions(step: Step): void {
  const { state } = step
  if (!isSmallMesh(state)) return
  for (const suspicion of state.liveness.suspicions.values())
    if (suspicion.since + suspicionTimeout(state, suspicion) < suspicion.deadline) schedule(step, suspicion)
}

/**
 * Doubles the reach while this root is cut off. Most of the mesh is then unreachable, and detecting that one successor
 * at a time would take time proportional to its size.
 */
function widenReach(step: Step): void {
  const { state, now } = step
  const { liveness, profile } = state
  if (!liveness.health.cutOff || now - liveness.widenedAt < profile.suspicion.min) return
  liveness.widenedAt = now
  liveness.rings.watch(2 * liveness.rings.reach)
  step.review = true
}

/**
 * A fully isolated root declares all roots dead at once, rather than in time proportional to the mesh size. It notifies
 * only its children, because its outbound traffic may still work.
 */
export function declareAllDeadIfIsolated(step: Step): void {
  if (!isIsolated(step)) return
  const { state } = step
  const self = ownRecord(state).peerId
  for (const root of Array.from(state.registry.roots())) {
    if (root.peerId === self) continue
    declareDead(step, root, 'children')
    dropLink(step, root.peerId)
  }
}

function suspect(step: Step, accused: Omit<Accusation, 'by' | 'age'>, by: string, verdict: boolean): Suspicion {
  const { state, now, rng } = step
  const { suspicions } = state.liveness
  const own = by === ownRecord(state).peerId
  const before = suspicions.get(accused.peerId)
  const { batch } = state.profile
  const suspicion: Suspicion = {
    ...accused,
    accusers: before?.accusers ?? new Set(),
    since: before?.since ?? now,
    receivedAt: before?.receivedAt ?? -Infinity,
    own: own || before?.own === true,
    verdict: verdict || before?.verdict === true,
    multiplier: before?.multiplier ?? suspicionMultiplier(state),
    jitter: verdict ? batch * (2 + 2 * rng()) : 0,
    deadline: Infinity,
  }
  if ((own || suspicion.accusers.size <= CONFIRMATIONS) && !suspicion.accusers.has(by)) {
    suspicion.accusers.add(by)
    emit(step, { type: 'suspected', peerId: accused.peerId, by })
  }
  suspicions.set(accused.peerId, suspicion)
  schedule(step, suspicion)
  return suspicion
}

function schedule(step: Step, suspicion: Suspicion): void {
  const { state, now } = step
  // A confirmation can move the deadline into the past. Clamp it, or the late timer would look like a process pause.
  suspicion.deadline = Math.max(now, suspicion.since + suspicionTimeout(state, suspicion))
  setTimerBy(step, 'suspicion', suspicion.deadline)
}

/** When a suspect that has sent something will have been silent for its whole timeout. */
function silentAt(state: CoreState, suspicion: Suspicion): number {
  const latest = suspicion.since + SENDING_TIMEOUTS * state.profile.suspicion.max
  return Math.min(latest, suspicion.receivedAt + suspicionTimeout(state, suspicion))
}

function suspicionTimeout(state: CoreState, { peerId, accusers, verdict, multiplier, jitter }: Suspicion): number {
  // A suspect has at least the time that its own profile promises it.
  const { min, max } = longerProfile(state.profile, profileOf(state, peerId) ?? state.profile).suspicion
  const expected = confirmations(state)
  const confirmed = Math.min(accusers.size - 1, expected)
  const share = verdict || expected === 0 ? 1 : Math.log(confirmed + 1) / Math.log(expected + 1)
  return (max - (max - min) * share) * multiplier + jitter
}

/** Whether too few roots remain for the full number of confirmations. */
export function isSmallMesh({ liveness }: CoreState): boolean {
  return liveness.rings.others < CONFIRMATIONS + 2
}

/** The expected confirmations: all roots except the accuser, the suspect and one that may be faulty. */
function confirmations({ liveness }: CoreState): number {
  // In a large mesh a root has four watchers, and two of them may be the same.
  if (liveness.rings.isLarge) return CONFIRMATIONS - 1
  return Math.max(0, Math.min(CONFIRMATIONS, liveness.rings.others - 2))
}

function dropQueued(state: CoreState, peerId: string): void {
  const { mesh } = state.outbox
  const key = `suspect ${peerId}`
  const queued = mesh.get(key)
  if (queued?.kind === 'suspect' && queued.accusation.by !== ownRecord(state).peerId) mesh.delete(key)
}

function wasNotified({ state, now }: Step, peerId: string, rev: number): boolean {
  const told = state.liveness.notified.get(peerId)
  return told !== undefined && told.rev >= rev && now - told.at < state.profile.suspicion.min / 2
}
