import { absorb } from './merge.ts'
import { adopt } from '../election/election.ts'
import { sameDigest } from '../registry/fact.ts'
import type { State, Sync } from '../state/messages.ts'
import { childLinks } from '../state/outbox.ts'
import { onPage, sendSame, startPull } from './pull.ts'
import { arm, disarm, emit, ownRecord, send } from '../state/state.ts'
import type { CoreState, Turn } from '../state/state.ts'
import { applyChanges } from './verdict.ts'

/*
 * Anti-entropy: neighbours tell each other their digests, and whoever sees that they differ pulls what is in the
 * buckets that do. Gossip is a hint, this is the truth.
 */

/** Starts an exchange with a neighbour: who knows nothing yet pulls, everybody else shows what it has. */
export function startSync(turn: Turn, to: string): void {
  const { state } = turn
  state.counters.syncs++
  if (state.joined) {
    sendDigest(turn, to)
    return
  }
  // first, so that whoever answers knows this actor before it can say that it has joined: a parent its child above all
  introduce(turn, to)
  startPull(turn, to)
}

/** A child has reached its parent: it asks, unless it had the answer before. */
export function meetParent(turn: Turn, parent: string): void {
  const { state, now } = turn
  if (!state.joined || state.parentLinks > 1) {
    startSync(turn, parent)
    return
  }
  introduce(turn, parent)
  state.outbox.mesh.delete(ownRecord(state).peerId)
  // what has changed since that answer; not at once, for whoever started this actor is about to call it
  arm(turn, 'sync', now + state.profile.batch)
}

function introduce(turn: Turn, to: string): void {
  const { own, election } = turn.state
  if (own === undefined) return
  send(turn, to, { type: 'facts', facts: [{ kind: 'record', known: own }], claim: election.claim ?? null })
}

/** A child that knows from the start what its parent knows has joined, and hears later what has changed since then. */
export function takeAnswer(turn: Turn, { claim, facts }: State): void {
  const { parent } = ownRecord(turn.state)
  if (parent === undefined) return
  adopt(turn, claim, parent)
  absorb(turn, parent, 'sync', facts)
  join(turn, false)
}

/** Syncs with a random neighbour, forgets what is past its time, and sets the next time. */
export function onSyncTimer(turn: Turn): void {
  const { state, now, rng } = turn
  state.registry.sweep(now)
  keepOwnRecord(turn)
  const partners = partnersOf(turn)
  const partner = partners[Math.floor(rng() * partners.length)]
  if (partner !== undefined) startSync(turn, partner)
  // spread, so that a mesh that started at once does not sync at once
  arm(turn, 'sync', now + state.profile.sync * (0.75 + rng() / 2))
}

/** A child is hidden from itself until it knows its parent, and what stays hidden for long is forgotten. */
function keepOwnRecord(turn: Turn): void {
  const { registry, own } = turn.state
  if (own === undefined || own.record.status === 'left' || registry.kept(own.record.peerId) !== undefined) return
  applyChanges(turn, registry.mergeRecord(own, turn.now).changes)
}

/** Begins to wait for a first sync. */
export function awaitJoin(turn: Turn): void {
  arm(turn, 'join', turn.now + turn.state.profile.joinRetry)
}

/** Tries once more to get the first sync, or gives up waiting. */
export function onJoinTimer(turn: Turn): void {
  const { state, now } = turn
  if (state.joined) return
  if (now >= state.joinBy) {
    state.claims.cautious = true
    join(turn, true)
    return
  }
  // whoever has not answered by now may be gone
  for (const [peerId, pull] of state.pulls) if (!pull.answered) state.pulls.delete(peerId)
  pullFromAnyone(turn)
  arm(turn, 'join', Math.min(now + state.profile.joinRetry, Math.max(state.joinBy, now + 1)))
}

/** The first sync is done, or there is nobody to sync with. */
export function join(turn: Turn, alone: boolean): void {
  if (turn.state.joined) return
  turn.state.joined = true
  turn.review = true
  disarm(turn, 'join')
  emit(turn, { type: 'joined', alone })
}

/** Answers another's digest. */
export function onSync(turn: Turn, from: string, { digest, claim }: Sync): void {
  adopt(turn, claim, from)
  if (sameDigest(digest, turn.state.registry.digest)) sendSame(turn, from)
  else if (!startPull(turn, from, digest)) {
    if (from === ownRecord(turn.state).parent) syncSoon(turn, from)
    // a child need not wait for its turn: it asks itself
    else if (isOwnChild(turn.state, from)) sendDigest(turn, from)
  }
}

/** A neighbour has turned out to be a child, which was not told what was handed down meanwhile. */
export function onChildKnown(turn: Turn, child: string): void {
  if (turn.state.links.has(child) && isOwnChild(turn.state, child)) sendDigest(turn, child)
}

function isOwnChild(state: CoreState, peerId: string): boolean {
  return state.registry.kept(peerId)?.record.parent === ownRecord(state).peerId
}

/** A child hears of others from its parent alone, which says so once: what it may not ask for yet it has to ask for later. */
function syncSoon(turn: Turn, parent: string): void {
  const { links, timers } = turn.state
  const { pullAt = -Infinity } = links.get(parent) ?? {}
  if (pullAt > turn.now && pullAt < (timers.get('sync') ?? Infinity)) arm(turn, 'sync', pullAt)
}

/** Merges a page of another's registry. */
export function onState(turn: Turn, from: string, message: State): void {
  const { state } = turn
  adopt(turn, message.claim, from)
  const before = state.registry.digest
  absorb(turn, from, 'sync', message.facts)
  const news = !sameDigest(before, state.registry.digest)
  const progress = message.answer ? 'stray' : onPage(turn, from, message, news)
  // children hear the changes of others from here alone
  if (news && !message.more) for (const child of childLinks(state)) if (child !== from) sendDigest(turn, child)
  if (progress === 'busy' && !state.joined) pullFromAnyone(turn, from)
  const same = !message.answer && !message.more && sameDigest(message.digest, state.registry.digest)
  if (progress !== 'done' && !same) return
  const own = ownRecord(state)
  const enough = own.parent === undefined ? isRoot(turn, from) : from === own.parent
  if (enough) join(turn, false)
}

/** Asks neighbours in a random order until one can be asked: nobody has to feed all who join. */
function pullFromAnyone(turn: Turn, except?: string): void {
  const partners = partnersOf(turn).filter((peerId) => peerId !== except)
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
 * A child's only partner is its parent; a root's are all neighbours but children, which come by themselves. A
 * neighbour that is not in the registry counts: it may have been declared dead, and has to hear of it.
 */
function partnersOf({ state }: Turn): string[] {
  const { parent } = ownRecord(state)
  if (parent !== undefined) return state.links.has(parent) ? [parent] : []
  return [...state.links.keys()].filter((peerId) => state.registry.kept(peerId)?.record.parent === undefined)
}

function isRoot({ state }: Turn, peerId: string): boolean {
  const record = state.registry.get(peerId)
  return record !== undefined && record.parent === undefined
}
