import type { Facts } from '../state/messages.ts'
import { type NeighbourLink, send, setTimer, type Step } from '../state/state.ts'
import { startPull } from './pull.ts'
import { join, partnersOf, pullFromAnyone } from './sync.ts'

/*
 * Decides when a starting root stops waiting for the mesh. It joins at its first sync with a root that has joined.
 * Without one, it goes on when no seed is open: each has refused, has been silent for `joinWait`, or is joining too.
 *
 * Roots that start together wait for each other's seeds, because any of those may lead to the mesh. Each tells its
 * neighbours how many hops it is from a root with an open seed, as in distance-vector routing. When no seed is open, the
 * distances count up to a limit within a few round trips.
 */

/** A joining root waits for the seeds of other joiners that are at most this many hops away. @limit Protocol */
const MAX_JOINER_HOPS = 6
/** A root waits this many times `joinWait` for a seed that has answered the handshake but has not synced. @limit Internal */
const SLOW_SEED_WAITS = 4

/** Begins to wait for a first sync, or waits on. */
export function awaitJoin(step: Step): void {
  const { state, now } = step
  const retryAt = now + state.profile.joinRetry
  setTimer(step, 'join', now < state.joinBy ? Math.min(retryAt, state.joinBy) : retryAt)
}

/** Tries once more to get the first sync, or gives up waiting. */
export function onJoinTimer(step: Step): void {
  const { state, now } = step
  if (state.joined) return
  if (now >= state.joinBy + (SLOW_SEED_WAITS - 1) * state.profile.joinWait) {
    joinWithoutMesh(step)
    return
  }
  // A neighbour that has not answered yet may be gone.
  for (const [peerId, pull] of state.pulls) if (!pull.answered) state.pulls.delete(peerId)
  pullFromAnyone(step)
  awaitJoin(step)
}

/** A search for seeds has ended. The seeds that it found have been added. */
export function onSearched({ state }: Step): void {
  if (!state.joined) state.searches--
}

/** Notes whether a neighbour is still joining, and syncs with one that has just joined. */
export function onJoining(step: Step, from: string, { joining }: Facts): void {
  const link = step.state.links.get(from)
  if (link === undefined || joining === undefined) return
  link.joining = joining === false ? undefined : joining
  if (joining !== false || step.state.joined) return
  link.pullAt = -Infinity
  startPull(step, from)
}

/** Joins if no seed is open any more, and tells the neighbours how far this root is. */
export function reviewJoin(step: Step): void {
  const { state } = step
  if (state.joinBy === Infinity) return
  noteSilence(step)
  const hops = state.joined ? Infinity : hopsToOpenSeed(step)
  if (!state.joined && hops > MAX_JOINER_HOPS) joinWithoutMesh(step)
  const joining = state.joined ? undefined : hops
  for (const [peerId, link] of state.links) {
    if (link.toldJoining === joining) continue
    link.toldJoining = joining
    send(step, peerId, { type: 'facts', facts: [], claim: null, joining: joining ?? false })
  }
  if (state.joined) state.joinBy = Infinity
}

/** Even on one machine, a silent seed may be a frozen root whose claims are held. */
function noteSilence({ state, now }: Step): void {
  if (!state.joined && now >= state.joinBy) state.claims.mayHaveRival = true
}

function joinWithoutMesh(step: Step): void {
  noteSilence(step)
  join(step, !step.state.links.values().some(({ joining }) => joining !== undefined))
}

function hopsToOpenSeed(step: Step): number {
  const links = partnersOf(step).flatMap((peerId) => step.state.links.get(peerId) ?? [])
  if (hasOpenSeed(step, links)) return 0
  return 1 + Math.min(...links.map(({ joining = 0 }) => joining))
}

function hasOpenSeed({ state, now }: Step, links: readonly NeighbourLink[]): boolean {
  if (links.some(({ joining }) => joining === undefined)) return true
  // The other joiners answer for the roots that they have told of.
  const dials = [...state.dials.values()].filter(({ peerId }) => links.length === 0 || !state.registry.hasRoot(peerId))
  if (now >= state.joinBy) return dials.some(({ answered }) => answered)
  return !state.hasSeeds || state.searches > 0 || dials.length > 0
}
