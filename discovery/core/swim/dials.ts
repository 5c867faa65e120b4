import { backoffMs, equalJitter } from '../../../node/async/backoff.ts'
import { evictOldest } from '../../../node/async/bounded.ts'
import type { ActorRecord } from '../../records/record.ts'
import { areLocal, dialLost, keepAddresses } from './lost-roots.ts'
import { calmAt, dialTimeoutOf } from './overload.ts'
import { childLinks } from '../state/outbox.ts'
import { setTimer, clearTimer, emit, ownRecord, type Dial, type Step } from '../state/state.ts'
import { accuse } from './suspicion.ts'
import { declareDead } from './verdict.ts'
import { sameStrings } from '../registry/version.ts'
import { trimLinks } from './wanted-links.ts'

/** Starts the dials that are due, a few at a time, and sets the timer for the next. */
export function planDials(step: Step): void {
  const { state, now } = step
  if (state.leaving) return
  // A wider reach needs more dials, most of which fail.
  const atOnce = state.limits.dials * state.liveness.rings.reach
  let busy = 0
  for (const { isRunning, urgent } of state.dials.values()) if (isRunning && !urgent) busy++
  // Links to children do not help with joining.
  const enough = !state.joined && state.links.size - childLinks(state).length >= state.limits.joinLinks
  const onlyJoiners = enough && state.links.values().every(({ joining }) => joining !== undefined)
  let next = Infinity
  for (const dial of state.dials.values()) {
    if (dial.isRunning) continue
    const dueAt = dial.verify || now >= calmAt(state) ? dial.nextAt : Math.max(dial.nextAt, dial.turnUnderLoad)
    // The remaining seeds wait until it is clear whether they are needed. Other joiners do not replace an unknown seed.
    const held = enough && dial.inc === undefined && !(onlyJoiners && !state.registry.hasRoot(dial.peerId))
    if (now >= dueAt && !held && (dial.urgent || busy < atOnce)) {
      if (!dial.urgent) busy++
      dial.isRunning = true
      dial.turnUnderLoad = -Infinity
      step.effects.push({ type: 'dial', peerId: dial.peerId, addrs: dial.addrs, within: dialTimeoutOf(step) })
    }
    // A dial that is due but blocked starts when another ends.
    if (dueAt > now) next = Math.min(next, dueAt)
  }
  next = Math.min(next, dialLost(step), trimLinks(step))
  if (next === Infinity) clearTimer(step, 'links')
  else setTimer(step, 'links', next)
}

/** For a joining root that no seed has answered. Hosts that are switched off would hold all dials until it gives up. */
export function dialMoreSeeds(step: Step): void {
  const { state } = step
  if (state.joined || state.links.values().some(({ joining }) => joining === undefined)) return
  const untried = [...state.dials.values()].filter(({ isRunning, failures }) => !isRunning && failures === 0)
  if (untried.length === 0) return
  for (const dial of untried.slice(0, state.limits.dials)) dial.urgent = true
  planDials(step)
}

/** @param first dial at once, because the peer does not know that a link is wanted */
export function wantRoot(step: Step, { peerId, addrs, inc }: ActorRecord, first: boolean): void {
  const { state, now } = step
  if (addrs.length === 0) return
  const dial = state.dials.get(peerId)
  if (dial === undefined) {
    addDial(
      step,
      peerId,
      addrs,
      inc,
      first || ownRecord(state).peerId < peerId ? now : now + state.profile.dialFallback,
    )
  } else if (dial.inc !== inc || !sameStrings(dial.addrs, addrs)) moveTo(dial, addrs, inc, now)
}

/**
 * Handles a refused dial. Repeated refusals declare the root dead, which it can refute. They end no lease, because a
 * firewall can refuse too. A root that has refuted such a verdict is behind one, and is left to the probes.
 */
export function onRefused(step: Step, dial: Dial): void {
  const { state, now, rng } = step
  const own = ownRecord(state)
  const { refusedBy } = state.liveness
  // If the parent is dead, the orphan guard ends this process.
  if (dial.peerId === own.parent || (dial.inc !== undefined && refusedBy.get(dial.peerId) === dial.inc)) {
    onFailed(step, dial, rng())
    return
  }
  if (dial.inc === undefined) {
    dropSeed(step, dial, 'refused')
    return
  }
  if (mayBeElsewhere(step, dial)) {
    onFailed(step, dial, rng())
    return
  }
  dial.refusals++
  dial.urgent ||= dial.verify
  dial.nextAt = now + state.profile.grace / state.limits.refusals
  if (dial.refusals < state.limits.refusals) return
  state.dials.delete(dial.peerId)
  refusedBy.set(dial.peerId, dial.inc)
  evictOldest(refusedBy, state.limits.lost)
  const record = state.registry.get(dial.peerId)
  if (record !== undefined) declareDead(step, record)
}

/**
 * Whether a refusal may only mean that a root's loopback port is on another machine, as that of a program on a laptop.
 * After a closed connection or another's notice, there is more reason to think it dead.
 */
function mayBeElsewhere({ state }: Step, { addrs, urgent, verify }: Dial): boolean {
  if (urgent || verify || !areLocal(addrs)) return false
  return [...state.registry.roots()].some((root) => !areLocal(root.addrs))
}

/** Handles a dial that failed although the peer may be alive. */
export function onFailed(step: Step, dial: Dial, chance: number): void {
  const { state, now } = step
  if (dial.verify) {
    const record = state.registry.get(dial.peerId)
    dial.verify = false
    if (record !== undefined) accuse(step, record)
    // The review drops this dial unless the root is a wanted neighbour.
    step.review = true
  }
  dial.urgent = false
  dial.refusals = 0
  dial.failures++
  if (dial.inc === undefined && dial.peerId !== ownRecord(state).parent && dial.failures >= state.limits.seedTries) {
    dropSeed(step, dial, 'failed')
    return
  }
  const { min, max } = state.profile.dialBackoff
  dial.nextAt = now + equalJitter(backoffMs(dial.failures - 1, min, max), chance)
}

function dropSeed(step: Step, { peerId, addrs }: Dial, outcome: 'refused' | 'failed'): void {
  const { state } = step
  state.dials.delete(peerId)
  // The seed may be partitioned. Keep its addresses, or the two would never meet.
  if (outcome === 'failed') keepAddresses(step, { peerId, addrs })
  emit(step, { type: 'seedLost', peerId, outcome })
}

export function addDial(
  step: Step,
  peerId: string,
  addrs: readonly string[],
  inc: number | undefined,
  nextAt: number,
): Dial {
  const dial: Dial = {
    peerId,
    addrs,
    inc,
    nextAt,
    turnUnderLoad: -Infinity,
    isRunning: false,
    urgent: false,
    refusals: 0,
    failures: 0,
    outdated: false,
    verify: false,
    answered: false,
  }
  step.state.dials.set(peerId, dial)
  return dial
}

/** Updates a dial's addresses and incarnation. */
export function moveTo(dial: Dial, addrs: readonly string[], inc: number | undefined, now: number): void {
  const same = sameStrings(dial.addrs, addrs)
  // Refusals do not carry over to a new incarnation.
  if (dial.inc !== inc) dial.refusals = 0
  dial.addrs = addrs
  dial.inc = inc
  if (same) return
  dial.refusals = 0
  dial.failures = 0
  dial.turnUnderLoad = -Infinity
  if (dial.isRunning) dial.outdated = true
  else dial.nextAt = Math.min(dial.nextAt, now)
}
