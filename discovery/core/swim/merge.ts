import type { ActorRecord } from '../../records/record.ts'
import type { EndNotice, Fact, VerifiedRecord } from '../registry/fact.ts'
import type { Arrival } from '../state/arrivals.ts'
import { announceJoiner, dropAnnouncement } from './announce-joiner.ts'
import { pages, enqueue } from '../state/outbox.ts'
import { followParent, outbid, refute } from './refutation.ts'
import type { Merge } from '../registry/change.ts'
import { isOwnChild, ownRecord, send, type CoreState, type Step } from '../state/state.ts'
import { suspectInstead, mergeAccusation } from './suspicion.ts'
import { applyChanges, declareDead, isBanned } from './verdict.ts'
import { compareGenerations, compareVersions, type Generation } from '../registry/version.ts'

/** How a fact arrived: in a neighbour's message, in a page of a pull, or by gossip. */
type Via = 'stream' | 'sync' | 'gossip'

type Learned = Pick<Arrival, 'change' | 'record'>

type SuspectFact = Extract<Fact, { kind: 'suspect' }>

/**
 * Merges received facts and forwards the new ones: a child's to the whole mesh, all others to the children.
 *
 * A record that a tombstone covers is ignored. Gossiping the tombstone in reply (as in hashicorp/memberlist issue 311)
 * would briefly hide a live actor everywhere when only one root is wrong. Instead a neighbour pulls the tombstone,
 * treats it as a suspicion and notifies the actor, which refutes it (0.36 s instead of 0.15 s in simulation).
 */
export function mergeFacts(step: Step, from: string, via: Via, facts: readonly Fact[]): void {
  const { state } = step
  const self = ownRecord(state).peerId
  const news: Fact[] = []
  const replies: Fact[] = []
  let first: Learned | undefined
  let fromChild = isOwnChild(state, from)
  for (const fact of facts) {
    const before = replies.length
    if (fact.kind === 'suspect') {
      const suspect = mergeSuspect(step, from, via, fact, replies)
      if (suspect !== undefined) first ??= { change: 'suspected', record: suspect }
      if (via !== 'stream') replies.length = before
      continue
    }
    // Roots gossip their own death notices. One that arrives on a stream is second-hand and may be old.
    const late = via !== 'gossip' && !fromChild
    if (fact.kind === 'end' && via !== 'gossip' && isIrrelevantDeath(state, fact.end, fromChild)) continue
    const merge =
      fact.kind === 'record'
        ? mergeRecord(step, from, fact.known, replies)
        : mergeEnd(step, fact.end, via, late, replies)
    if (merge === undefined) continue
    applyChanges(step, merge.changes)
    const [change] = merge.changes
    if (change !== undefined) first ??= { change: change.type, record: change.record }
    if (fact.kind === 'record' && via === 'gossip') dropAnnouncement(state, fact.known.record)
    else if (fact.kind === 'record' && fact.known.record.peerId === from) announceJoiner(step, fact.known, merge)
    if (merge.changes.length > 0) news.push(fact)
    else if (merge.outcome === 'full') state.counters.dropped++
    else if (merge.outcome === 'incredible') state.counters.incredible++
    else if (merge.outcome === 'older') state.counters.outdated++
    if (fact.kind === 'record' && via !== 'gossip') followParent(step, from, fact.known.record)
    // A page is answered as a whole, and gossip is never answered.
    if (via !== 'stream') replies.length = before
  }
  fromChild ||= isOwnChild(state, from)
  if (first !== undefined) noteArrival(step, from, first)
  for (const fact of news) {
    if (fromChild) enqueue(step, 'mesh', fact)
    // A pull may contain a whole mesh, so children pull it themselves.
    else if (via !== 'sync') enqueue(step, 'children', fact)
  }
  if (via === 'stream') {
    for (const page of pages(state, replies, false)) {
      send(step, from, { type: 'facts', facts: page, claim: state.election.claim ?? null })
    }
  }
  for (const fact of news) notifyDeclaredDead(step, from, self, fact)
}

/** Only messages between roots are noted. What a root learns while it joins is no change of the mesh. */
function noteArrival({ state, now }: Step, from: string, learned: Learned): void {
  if (state.joined && ownRecord(state).parent === undefined && state.registry.hasRoot(from))
    state.arrivals.add({ ...learned, from, at: now })
}

function mergeRecord(step: Step, from: string, known: VerifiedRecord, replies: Fact[]): Merge | undefined {
  const { state, now } = step
  const { record } = known
  const own = ownRecord(state)
  if (record.peerId === own.peerId) {
    // An earlier incarnation, or another process with the same key.
    if (compareVersions(record, own) > 0) outbid(step, record, record)
    return undefined
  }
  if (record.inc > (state.tooOld.get(record.peerId) ?? Infinity)) state.tooOld.delete(record.peerId)
  if (isBanned(state, record) || state.tooOld.has(record.peerId)) return undefined
  if (record.parent === own.peerId && state.exited.has(record.peerId) && record.status !== 'left') {
    // The record was in flight when the child exited.
    declareDead(step, record)
  }
  // A child trusts its parent about roots, including when the parent revives one.
  if (from === own.parent && record.parent === undefined) state.registry.revive(record.peerId)
  const tombstone = state.registry.tombstone(record.peerId)
  const merge = state.registry.mergeRecord(known, now)
  if (merge.outcome === 'new' && tombstone?.by === own.peerId && tombstone.inc === record.inc)
    state.counters.falseVerdicts++
  if (merge.outcome === 'older') {
    const newer = state.registry.stored(record.peerId)
    if (newer !== undefined) replies.push({ kind: 'record', known: newer })
  }
  return merge
}

function mergeEnd(step: Step, end: EndNotice, via: Via, late: boolean, replies: Fact[]): Merge | undefined {
  const { state, now } = step
  if (end.peerId === ownRecord(state).peerId) {
    answerAccusation(step, end, replies)
    return undefined
  }
  // A notice from a dead root is also only a suspicion: an isolated root considers all others dead.
  if (end.state === 'dead' && (late || state.registry.tombstone(end.by) !== undefined) && suspectInstead(step, end)) {
    send(step, end.peerId, { type: 'facts', facts: [{ kind: 'end', end }], claim: null })
    return undefined
  }
  const merge = state.registry.mergeEnd(end, now)
  const kept = state.registry.stored(end.peerId)
  if (merge.outcome === 'older' && kept !== undefined && via === 'stream') replies.push({ kind: 'record', known: kept })
  if (merge.outcome === 'same') {
    const queued = state.outbox.mesh.get(end.peerId)
    if (via === 'gossip' && queued?.kind === 'end' && compareGenerations(queued.end, end) === 0) {
      state.outbox.mesh.delete(end.peerId)
      // Children do not receive gossip.
      enqueue(step, 'children', queued)
    }
  }
  return merge
}

/**
 * Whether to ignore a death notice. Notices about unknown actors are ignored, so a root that joins during a partition
 * has nothing to retract later. A child's notices about roots came from this actor, and may have been retracted since.
 */
function isIrrelevantDeath({ registry, own }: CoreState, { peerId, state }: EndNotice, fromChild: boolean): boolean {
  if (state === 'left' || peerId === own?.record.peerId) return false
  const kept = registry.stored(peerId)
  if (kept === undefined) return registry.tombstone(peerId) === undefined
  return fromChild && kept.record.parent === undefined
}

/** Returns the suspect's record if the suspicion is new. */
function mergeSuspect(step: Step, from: string, via: Via, fact: SuspectFact, replies: Fact[]): ActorRecord | undefined {
  const { state } = step
  const { accusation } = fact
  const { peerId } = accusation
  if (peerId === ownRecord(state).peerId) {
    answerAccusation(step, accusation, replies)
    return undefined
  }
  const kept = state.registry.stored(peerId)
  if (kept !== undefined && compareGenerations(accusation, kept.record) < 0) {
    replies.push({ kind: 'record', known: kept })
    return undefined
  }
  if (!mergeAccusation(step, accusation)) return undefined
  if (via === 'gossip' && peerId !== from) send(step, peerId, { type: 'facts', facts: [fact], claim: null })
  return kept?.record
}

/** Refutes an accusation, or replies with the current record if it names an old generation. */
function answerAccusation(step: Step, accusation: Generation & { readonly by: string }, replies: Fact[]): void {
  const { own } = step.state
  if (!refute(step, accusation) && own !== undefined && compareGenerations(accusation, own.record) < 0)
    replies.push({ kind: 'record', known: own })
}

/** Forwards a death notice to the neighbour that it names, so that it can refute. */
function notifyDeclaredDead(step: Step, from: string, self: string, fact: Fact): void {
  if (fact.kind !== 'end' || fact.end.state !== 'dead') return
  const { peerId } = fact.end
  if (peerId !== from && peerId !== self) send(step, peerId, { type: 'facts', facts: [fact], claim: null })
}
