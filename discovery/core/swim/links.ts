import { evictOldest } from '../../../node/async/bounded.ts'
import type { ActorRecord } from '../../records/record.ts'
import { noteClosed } from '../election/closed-seats.ts'
import { tellRoll } from '../election/learn-roll.ts'
import { claimLinks, onClaimLink } from '../leases/claims.ts'
import { addDial, moveTo, onFailed, onRefused, planDials, wantRoot } from './dials.ts'
import { noteSample } from './isolation.ts'
import { onLostRefused } from './lost-roots.ts'
import { electorsToLink } from '../state/electorate.ts'
import type { DialOutcome, PeerHint } from '../state/input.ts'
import { notifySuspect } from './probes.ts'
import { startPull } from './pull.ts'
import { onLinked } from './indirect-probes.ts'
import { RINGS } from '../state/rings.ts'
import { clearTimer, NeighbourLink, ownRecord, type Step } from '../state/state.ts'
import { syncWithParent, startSync } from './sync.ts'
import { sameStrings } from '../registry/version.ts'
import { wantedLinks } from './wanted-links.ts'

/*
 * Maintains links to neighbours. A root's neighbours are its predecessors and successors on the rings, and its fellow
 * electors. A child's neighbour is its parent. A closed connection causes a redial, and is no verdict by
 * itself. The lower peer id of a pair dials, to avoid duplicate connections.
 */

/** The watchers of a root that check its closed connection at once. */
const FIRST_WATCHERS = 2
/** The others wait this many times longer while the mesh shows load, because their checks would slow down the first. */
const LOAD_FACTOR = 4

/** Adds seeds. */
export function addPeers(step: Step, peers: readonly PeerHint[]): void {
  const { state, now } = step
  const own = ownRecord(state)
  state.hasSeeds = true
  for (const { peerId, addrs, eager } of peers) {
    if (peerId === own.parent) state.parentAddrs = addrs
    if (peerId === own.peerId || state.banned.has(peerId) || state.links.has(peerId) || addrs.length === 0) continue
    const dial = state.dials.get(peerId)
    if (dial !== undefined) {
      if (dial.inc === undefined) moveTo(dial, addrs, undefined, now)
      else keepHint(step, peerId, addrs, dial.addrs)
      continue
    }
    const record = state.registry.get(peerId)
    if (record !== undefined && own.parent === undefined) {
      keepHint(step, peerId, addrs, record.addrs)
      continue
    }
    if (peerId !== own.parent && seedsOf(step) >= state.limits.seeds) continue
    const first = eager === true || peerId === own.parent || own.peerId < peerId
    addDial(step, peerId, addrs, undefined, now + (first ? 0 : state.profile.dialFallback) + dialJitter(step, eager))
  }
  planDials(step)
}

/** A seed has completed the handshake, so it is a living member. */
export function onAnswered({ state }: Step, peerId: string): void {
  const dial = state.dials.get(peerId)
  if (dial !== undefined) dial.answered = true
}

/** A neighbour's stream is up. */
export function onConnected(step: Step, peerId: string, isRemote: boolean): void {
  const { state } = step
  const own = ownRecord(state)
  if (peerId === own.peerId || (state.links.size >= state.limits.links && !state.links.has(peerId))) return
  const dial = state.dials.get(peerId)
  const seed = dial !== undefined && dial.inc === undefined ? dial.addrs : state.links.get(peerId)?.seed
  state.links.set(peerId, new NeighbourLink(seed, isRemote))
  state.dials.delete(peerId)
  step.review = true
  if (peerId === own.parent) state.parentLinks++
  onLinked(step, peerId)
  onClaimLink(step, peerId)
  notifySuspect(step, peerId)
  tellRoll(step, peerId)
  const record = state.registry.get(peerId)
  if (own.parent !== undefined) {
    if (peerId === own.parent) syncWithParent(step, peerId)
  } else if (record?.parent === undefined && (record === undefined || !state.joined || own.peerId < peerId)) {
    startSync(step, peerId)
  }
}

/** A link that began through a relay has become direct. */
export function onMovedRemote({ state }: Step, peerId: string): void {
  const link = state.links.get(peerId)
  if (link !== undefined) link.isRemote = true
}

/** A neighbour's last connection closed. */
export function onDisconnected(step: Step, peerId: string): void {
  const { state, now } = step
  const link = state.links.get(peerId)
  if (link === undefined) return
  state.links.delete(peerId)
  step.review = true
  // While the link seemed open, the suspect was not verified by a dial.
  if (state.liveness.suspicions.has(peerId)) state.liveness.toVerify.add(peerId)
  const own = ownRecord(state)
  if (state.leaving) return
  const record = state.registry.get(peerId)
  if (record !== undefined && link.isRemote) noteClosed(step, record, link.heardAt)
  if (own.parent !== undefined) {
    const addrs = record?.addrs ?? state.parentAddrs
    if (peerId === own.parent && addrs.length > 0) addDial(step, peerId, addrs, undefined, now)
  } else if (record !== undefined && record.parent === undefined && wantedLinks(step).has(peerId)) {
    redial(step, record)
  } else if (record === undefined && link.seed !== undefined && state.registry.tombstone(peerId)?.state !== 'left') {
    // A seed disconnected before it sent its record.
    addDial(step, peerId, link.seed, undefined, now)
  }
  planDials(step)
}

/**
 * Plans the dial of a neighbour whose connection has closed. It has probably crashed, and each check of that
 * involves several relays. So in a large mesh its first watchers check it, and its other neighbours follow ring by
 * ring if no verdict comes. Links for elections and claims cannot wait.
 */
function redial(step: Step, { peerId, addrs, inc }: ActorRecord): void {
  const { state, now, rng } = step
  const { liveness, registry, profile } = state
  const turnsBefore = liveness.rings.ringOf(peerId, () => registry.roots()) - FIRST_WATCHERS + 1
  const isNeeded = electorsToLink(step).includes(peerId) || claimLinks(step).includes(peerId)
  const waitMs =
    liveness.rings.isLarge && turnsBefore > 0 && !isNeeded ? (turnsBefore + rng()) * profile.dialFallback : 0
  // Both sides may redial. A head start avoids a duplicate connection.
  const headStartMs = ownRecord(state).peerId < peerId ? 0 : profile.grace / 4
  const dial = addDial(step, peerId, addrs, inc, now + Math.max(waitMs, headStartMs))
  dial.urgent = true
  dial.turnUnderLoad = now + LOAD_FACTOR * waitMs
}

export function onDialled(step: Step, peerId: string, outcome: DialOutcome): void {
  const { state, now, rng } = step
  if (noteSample(step, peerId, outcome)) pullFromAhead(step)
  const dial = state.dials.get(peerId)
  if (dial === undefined) {
    if (outcome === 'refused') onLostRefused(step, peerId)
  } else if (dial.isRunning) {
    dial.isRunning = false
    if (dial.outdated) {
      dial.outdated = false
      dial.nextAt = now
    } else if (outcome === 'reached') {
      dial.verify = false
      // The stream should follow at once. Schedule a retry in case it does not.
      onFailed(step, dial, 1)
      dial.nextAt = Math.max(dial.nextAt, now + state.profile.dialTimeout)
    } else if (outcome === 'refused') onRefused(step, dial)
    // The next dial waits for the same search.
    else if (outcome === 'undecided') dial.nextAt = now
    else onFailed(step, dial, rng())
  }
  planDials(step)
}

/** Resumes a sync that was postponed during sampling. */
function pullFromAhead(step: Step): void {
  for (const [peerId, { ahead, differs }] of step.state.links)
    if (ahead !== undefined && startPull(step, peerId, differs?.theirs)) return
}

/** Dials the wanted neighbours and cancels other dials. */
export function reviewLinks(step: Step): void {
  const { state } = step
  const own = ownRecord(state)
  if (state.leaving) {
    state.dials.clear()
    clearTimer(step, 'links')
    return
  }
  if (own.parent === undefined) {
    takeHints(step)
    verifyLateDeaths(step)
    const claimed = claimLinks(step)
    const wanted = wantedLinks(step)
    for (const peerId of wanted) {
      const root = state.links.has(peerId) ? undefined : state.registry.get(peerId)
      if (root !== undefined) wantRoot(step, root, claimed.includes(peerId))
    }
    for (const [peerId, { inc, verify: verifies }] of state.dials) {
      const root = state.registry.get(peerId)
      // Refusals by an old incarnation say nothing about a new one.
      const known = root !== undefined && (inc ?? root.inc) === root.inc
      if (
        inc === undefined ? known && state.joined && !wanted.has(peerId) : !known || !(verifies || wanted.has(peerId))
      )
        state.dials.delete(peerId)
    }
  }
  planDials(step)
}

/** Dials a root that may be dead until it is reached, suspected or declared dead. */
export function verify(step: Step, { peerId, addrs, inc }: ActorRecord): void {
  const { state, now } = step
  if (addrs.length === 0) return
  const dial = state.dials.get(peerId) ?? addDial(step, peerId, addrs, inc, now)
  dial.verify = true
  if (!dial.isRunning) dial.nextAt = now
  planDials(step)
}

/**
 * Dials roots with late death notices. Most are dead and refuse at once, which saves the suspicion timeout. Many
 * notices at once indicate a healed partition, whose roots are alive, so they are not dialled.
 */
function verifyLateDeaths(step: Step): void {
  const { liveness, links, registry, limits } = step.state
  const toVerify = [...liveness.toVerify]
  liveness.toVerify.clear()
  if (toVerify.length > limits.dials) return
  for (const peerId of toVerify) {
    const root = links.has(peerId) ? undefined : registry.get(peerId)
    if (root !== undefined) verify(step, root)
  }
}

/** Keeps seed addresses that differ from the record. The root may have restarted unnoticed. */
function keepHint({ state }: Step, peerId: string, addrs: readonly string[], known: readonly string[]): void {
  if (sameStrings(addrs, known)) return
  state.hints.set(peerId, addrs)
  evictOldest(state.hints, state.limits.seeds)
}

/** Dials a hint once the old incarnation is gone, and drops it once the new one is known. */
function takeHints(step: Step): void {
  const { state } = step
  for (const [peerId, addrs] of state.hints) {
    const record = state.registry.get(peerId)
    if (record !== undefined && !state.links.has(peerId) && !sameStrings(record.addrs, addrs)) continue
    state.hints.delete(peerId)
    if (record === undefined && !state.links.has(peerId) && !state.dials.has(peerId))
      addDial(step, peerId, addrs, undefined, step.now)
  }
}

/** A random dial delay for large meshes: all roots see a new rendezvous entry at once, and one dial is enough. */
function dialJitter({ state, rng }: Step, eager: boolean | undefined): number {
  const { others } = state.liveness.rings
  return eager === true || !state.joined || others <= RINGS ? 0 : rng() * others * state.profile.batch
}

function seedsOf({ state }: Step): number {
  let seeds = 0
  for (const { inc } of state.dials.values()) if (inc === undefined) seeds++
  return seeds
}
