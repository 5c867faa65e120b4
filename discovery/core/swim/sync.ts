import { mergeFacts } from './merge.ts'
import { mergeLeaderClaim } from '../election/follow-leader.ts'
import { tellRoll } from '../election/learn-roll.ts'
import { sameDigest } from '../registry/fact.ts'
import type { State, Sync } from '../state/messages.ts'
import { childLinks } from '../state/outbox.ts'
import { versionOf } from '../state/roll.ts'
import { onPage, sendSame, startPull } from './pull.ts'
import { setTimer, setTimerBy, clearTimer, emit, isOwnChild, ownRecord, send, type Step } from '../state/state.ts'
import { applyChanges } from './verdict.ts'

/*
 * Anti-entropy: neighbours exchange digests and pull the buckets that differ. Gossip is best effort; this guarantees
 * convergence.
 */

/** Starts a sync. A joining actor pulls; any other sends its digest. */
export function startSync(step: Step, to: string): void {
  const { state } = step
  state.counters.syncs++
  if (state.joined) {
    sendDigest(step, to)
    return
  }
  // Send the record first, so that the peer (especially a parent) knows this actor before it reports `joined`.
  sendOwnRecord(step, to)
  startPull(step, to)
}

/** Syncs with the parent on connecting, unless its registry arrived at spawn. */
export function syncWithParent(step: Step, parent: string): void {
  const { state, now } = step
  if (!state.joined || state.parentLinks > 1) {
    startSync(step, parent)
    return
  }
  sendOwnRecord(step, parent)
  state.outbox.mesh.delete(ownRecord(state).peerId)
  // Catch up on later changes after a delay, so as not to slow the first call.
  setTimer(step, 'sync', now + state.profile.batch)
}

function sendOwnRecord(step: Step, to: string): void {
  const { own, election } = step.state
  if (own === undefined) return
  send(step, to, { type: 'facts', facts: [{ kind: 'record', known: own }], claim: election.claim ?? null })
}

/** Joins with the registry that the parent sent at spawn. */
export function applyInitialState(step: Step, { claim, facts }: State): void {
  const { parent } = ownRecord(step.state)
  if (parent === undefined) return
  mergeLeaderClaim(step, claim, parent)
  mergeFacts(step, parent, 'sync', facts)
  join(step, false)
}

/** Sweeps expired entries and syncs with a random neighbour. */
export function onSyncTimer(step: Step): void {
  const { state, now, rng } = step
  state.registry.sweep(now)
  keepOwnRecord(step)
  const partners = partnersOf(step)
  const partner = partners[Math.floor(rng() * partners.length)]
  if (partner !== undefined) startSync(step, partner)
  // Jitter keeps roots that started together from syncing together.
  setTimer(step, 'sync', now + state.profile.sync * (0.75 + rng() / 2))
}

/** Restores a child's own record, which is hidden and can expire until its parent is known. */
function keepOwnRecord(step: Step): void {
  const { registry, own } = step.state
  if (own === undefined || own.record.status === 'left' || registry.stored(own.record.peerId) !== undefined) return
  applyChanges(step, registry.mergeRecord(own, step.now).changes)
}

/** Marks this actor as joined: the first sync is done, or there is no peer. */
export function join(step: Step, alone: boolean): void {
  if (step.state.joined) return
  step.state.joined = true
  step.review = true
  clearTimer(step, 'join')
  emit(step, { type: 'joined', alone })
}

/** Answers a neighbour's digest. */
export function onSync(step: Step, from: string, { digest, claim, knows }: Sync): void {
  mergeLeaderClaim(step, claim, from)
  tellRoll(step, from, knows)
  if (sameDigest(digest, step.state.registry.digest)) sendSame(step, from)
  else if (!startPull(step, from, digest)) {
    if (from === ownRecord(step.state).parent) syncSoon(step, from)
    // Let the child pull instead of waiting.
    else if (isOwnChild(step.state, from)) sendDigest(step, from)
  }
}

/** Syncs a neighbour that turned out to be a child, since it missed the facts forwarded until now. */
export function onChildKnown(step: Step, child: string): void {
  if (step.state.links.has(child) && isOwnChild(step.state, child)) sendDigest(step, child)
}

/** Retries a throttled pull. The parent is a child's only source and sends its digest only once. */
function syncSoon(step: Step, parent: string): void {
  const { pullAt = -Infinity } = step.state.links.get(parent) ?? {}
  if (pullAt > step.now) setTimerBy(step, 'sync', pullAt)
}

/** Merges a page of a neighbour's registry. */
export function onState(step: Step, from: string, message: State): void {
  const { state } = step
  mergeLeaderClaim(step, message.claim, from)
  const before = state.registry.digest
  mergeFacts(step, from, 'sync', message.facts)
  const news = !sameDigest(before, state.registry.digest)
  const progress = message.answer ? 'stray' : onPage(step, from, message, news)
  // Children have no other source for these changes.
  if (news && !message.more) for (const child of childLinks(state)) if (child !== from) sendDigest(step, child)
  if (progress === 'busy' && !state.joined) pullFromAnyone(step, from)
  const same = !message.answer && !message.more && sameDigest(message.digest, state.registry.digest)
  if (progress !== 'done' && !same) return
  const link = state.links.get(from)
  if (link !== undefined) link.isSynced = true
  const own = ownRecord(state)
  if (link?.joining !== undefined) {
    if (!state.joined) pullFromAnyone(step, from)
  } else if (own.parent === undefined ? state.registry.hasRoot(from) : from === own.parent) join(step, false)
}

/** Pulls from a random available neighbour, to spread the load of joiners. Another joiner is asked only once. */
export function pullFromAnyone(step: Step, except?: string): void {
  const partners = partnersOf(step).filter((peerId) => {
    const link = step.state.links.get(peerId)
    return peerId !== except && !(link?.joining !== undefined && link.isSynced)
  })
  const first = Math.floor(step.rng() * partners.length)
  for (let index = 0; index < partners.length; index++) {
    const partner = partners[(first + index) % partners.length]
    if (partner !== undefined && startPull(step, partner)) return
  }
}

function sendDigest(step: Step, to: string): void {
  const { registry, election } = step.state
  send(step, to, {
    type: 'sync',
    digest: registry.digest,
    claim: election.claim ?? null,
    knows: versionOf(election.roll),
  })
}

/**
 * A child syncs with its parent. A root syncs with all neighbours except children, which start their own syncs. This
 * includes unregistered neighbours, which may need to learn that they were declared dead.
 */
export function partnersOf({ state }: Step): string[] {
  const { parent } = ownRecord(state)
  if (parent !== undefined) return state.links.has(parent) ? [parent] : []
  return [...state.links.keys()].filter((peerId) => state.registry.stored(peerId)?.record.parent === undefined)
}
