import { mergeFacts } from './merge.ts'
import { mergeLeaderClaim } from '../election/follow-leader.ts'
import { sameDigest } from '../registry/fact.ts'
import type { State, Sync } from '../state/messages.ts'
import { childLinks } from '../state/outbox.ts'
import { onPage, sendSame, startPull } from './pull.ts'
import { setTimer, setTimerBy, clearTimer, emit, isOwnChild, ownRecord, send, type Turn } from '../state/state.ts'
import { applyChanges } from './verdict.ts'

/*
 * Anti-entropy: neighbours exchange digests and pull the buckets that differ. Gossip is best effort; this guarantees
 * convergence.
 */

/** Starts a sync. A joining actor pulls; any other sends its digest. */
export function startSync(turn: Turn, to: string): void {
  const { state } = turn
  state.counters.syncs++
  if (state.joined) {
    sendDigest(turn, to)
    return
  }
  // Send the record first, so that the peer (especially a parent) knows this actor before it reports `joined`.
  sendOwnRecord(turn, to)
  startPull(turn, to)
}

/** Syncs with the parent on connecting, unless its registry arrived at spawn. */
export function syncWithParent(turn: Turn, parent: string): void {
  const { state, now } = turn
  if (!state.joined || state.parentLinks > 1) {
    startSync(turn, parent)
    return
  }
  sendOwnRecord(turn, parent)
  state.outbox.mesh.delete(ownRecord(state).peerId)
  // Catch up on later changes after a delay, so as not to slow the first call.
  setTimer(turn, 'sync', now + state.profile.batch)
}

function sendOwnRecord(turn: Turn, to: string): void {
  const { own, election } = turn.state
  if (own === undefined) return
  send(turn, to, { type: 'facts', facts: [{ kind: 'record', known: own }], claim: election.claim ?? null })
}

/** Joins with the registry that the parent sent at spawn. */
export function applyInitialState(turn: Turn, { claim, facts }: State): void {
  const { parent } = ownRecord(turn.state)
  if (parent === undefined) return
  mergeLeaderClaim(turn, claim, parent)
  mergeFacts(turn, parent, 'sync', facts)
  join(turn, false)
}

/** Sweeps expired entries and syncs with a random neighbour. */
export function onSyncTimer(turn: Turn): void {
  const { state, now, rng } = turn
  state.registry.sweep(now)
  keepOwnRecord(turn)
  const partners = partnersOf(turn)
  const partner = partners[Math.floor(rng() * partners.length)]
  if (partner !== undefined) startSync(turn, partner)
  // Jitter keeps roots that started together from syncing together.
  setTimer(turn, 'sync', now + state.profile.sync * (0.75 + rng() / 2))
}

/** Restores a child's own record, which is hidden and can expire until its parent is known. */
function keepOwnRecord(turn: Turn): void {
  const { registry, own } = turn.state
  if (own === undefined || own.record.status === 'left' || registry.stored(own.record.peerId) !== undefined) return
  applyChanges(turn, registry.mergeRecord(own, turn.now).changes)
}

/** Marks this actor as joined: the first sync is done, or there is no peer. */
export function join(turn: Turn, alone: boolean): void {
  if (turn.state.joined) return
  turn.state.joined = true
  turn.review = true
  clearTimer(turn, 'join')
  emit(turn, { type: 'joined', alone })
}

/** Answers a neighbour's digest. */
export function onSync(turn: Turn, from: string, { digest, claim }: Sync): void {
  mergeLeaderClaim(turn, claim, from)
  if (sameDigest(digest, turn.state.registry.digest)) sendSame(turn, from)
  else if (!startPull(turn, from, digest)) {
    if (from === ownRecord(turn.state).parent) syncSoon(turn, from)
    // Let the child pull instead of waiting.
    else if (isOwnChild(turn.state, from)) sendDigest(turn, from)
  }
}

/** Syncs a neighbour that turned out to be a child, since it missed the facts forwarded until now. */
export function onChildKnown(turn: Turn, child: string): void {
  if (turn.state.links.has(child) && isOwnChild(turn.state, child)) sendDigest(turn, child)
}

/** Retries a throttled pull. The parent is a child's only source and sends its digest only once. */
function syncSoon(turn: Turn, parent: string): void {
  const { pullAt = -Infinity } = turn.state.links.get(parent) ?? {}
  if (pullAt > turn.now) setTimerBy(turn, 'sync', pullAt)
}

/** Merges a page of a neighbour's registry. */
export function onState(turn: Turn, from: string, message: State): void {
  const { state } = turn
  mergeLeaderClaim(turn, message.claim, from)
  const before = state.registry.digest
  mergeFacts(turn, from, 'sync', message.facts)
  const news = !sameDigest(before, state.registry.digest)
  const progress = message.answer ? 'stray' : onPage(turn, from, message, news)
  // Children have no other source for these changes.
  if (news && !message.more) for (const child of childLinks(state)) if (child !== from) sendDigest(turn, child)
  if (progress === 'busy' && !state.joined) pullFromAnyone(turn, from)
  const same = !message.answer && !message.more && sameDigest(message.digest, state.registry.digest)
  if (progress !== 'done' && !same) return
  const link = state.links.get(from)
  if (link !== undefined) link.isSynced = true
  const own = ownRecord(state)
  if (link?.joining !== undefined) {
    if (!state.joined) pullFromAnyone(turn, from)
  } else if (own.parent === undefined ? state.registry.hasRoot(from) : from === own.parent) join(turn, false)
}

/** Pulls from a random available neighbour, to spread the load of joiners. Another joiner is asked only once. */
export function pullFromAnyone(turn: Turn, except?: string): void {
  const partners = partnersOf(turn).filter((peerId) => {
    const link = turn.state.links.get(peerId)
    return peerId !== except && !(link?.joining !== undefined && link.isSynced)
  })
  const first = Math.floor(turn.rng() * partners.length)
  for (let index = 0; index < partners.length; index++) {
    const partner = partners[(first + index) % partners.length]
    if (partner !== undefined && startPull(turn, partner)) return
  }
}

function sendDigest(turn: Turn, to: string): void {
  const { state } = turn
  send(turn, to, { type: 'sync', digest: state.registry.digest, claim: state.election.claim ?? null })
}

/**
 * A child syncs with its parent. A root syncs with all neighbours except children, which start their own syncs. This
 * includes unregistered neighbours, which may need to learn that they were declared dead.
 */
export function partnersOf({ state }: Turn): string[] {
  const { parent } = ownRecord(state)
  if (parent !== undefined) return state.links.has(parent) ? [parent] : []
  return [...state.links.keys()].filter((peerId) => state.registry.stored(peerId)?.record.parent === undefined)
}
