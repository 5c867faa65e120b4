import type { ActorRecord } from '../../records/record.ts'
import type { Change } from '../registry/change.ts'
import type { EndNotice } from '../registry/fact.ts'
import { keepAddresses } from './lost-roots.ts'
import { noteSlow } from './overload.ts'
import type { Message } from '../state/messages.ts'
import { enqueue, type Audience } from '../state/outbox.ts'
import { noteOlderRoot } from '../state/peer-profiles.ts'
import { noteRoot } from '../election/partition-weight.ts'
import { type CoreState, emit, ownRecord, type Turn } from '../state/state.ts'
import { compareLeaderClaims } from '../state/token.ts'
import { compareGenerations } from '../registry/version.ts'

/** Declares an actor dead on local evidence and publishes the notice. */
export function declareDead(turn: Turn, { peerId, inc, rev }: ActorRecord, audience: Audience = 'mesh'): void {
  const { state, now } = turn
  const end: EndNotice = { peerId, inc, rev, state: 'dead', by: ownRecord(state).peerId, age: 0 }
  const merge = state.registry.mergeEnd(end, now)
  if (merge.outcome !== 'new') return
  state.counters.verdicts++
  applyChanges(turn, merge.changes)
  enqueue(turn, audience, { kind: 'end', end })
}

/**
 * Whether gossip only repeats deaths that this root has passed on. Each watcher publishes its own notice, and gossipsub
 * would take every one of them to every root.
 */
export function repeatsDeaths({ registry, outbox, election }: CoreState, message: Message): boolean {
  if (message.type !== 'facts' || message.facts.length === 0) return false
  const { claim, facts, offset = 0 } = message
  if (offset > election.offset) return false
  if (claim !== null && (election.claim === undefined || compareLeaderClaims(claim, election.claim) > 0)) return false
  return facts.every((fact) => {
    // A queued notice has not been passed on. This one takes its place.
    if (fact.kind !== 'end' || fact.end.state !== 'dead' || outbox.mesh.has(fact.end.peerId)) return false
    const known = registry.tombstone(fact.end.peerId)
    return known !== undefined && compareGenerations(fact.end, known) <= 0
  })
}

/** Emits registry changes and updates the state that depends on the set of roots. */
export function applyChanges(turn: Turn, changes: readonly Change[]): void {
  const { state } = turn
  for (const change of changes) {
    emit(turn, change)
    if (change.record.parent !== undefined) continue
    turn.review = true
    onRootChange(turn, change)
    noteRoot(turn, change)
    noteOlderRoot(turn, change)
    state.lost.delete(change.record.peerId)
    state.refusing.delete(change.record.peerId)
    const { name, inc } = change.record
    if (change.type === 'down' && change.why === 'dead') keepAddresses(turn, change.record, { name, inc })
  }
}

function onRootChange(turn: Turn, { type, record }: Change): void {
  const { state } = turn
  const self = ownRecord(state).peerId
  const { rings } = state.liveness
  if (type === 'up') rings.add(record.peerId, self)
  else if (type === 'down') rings.remove(record.peerId, self)
  state.liveness.notified.delete(record.peerId)
  clearSuspicion(turn, record, type === 'down')
}

/** Removes a suspicion that was refuted or confirmed. */
function clearSuspicion(turn: Turn, { peerId, inc, rev }: ActorRecord, ended: boolean): void {
  const { state } = turn
  const { suspicions } = state.liveness
  const suspicion = suspicions.get(peerId)
  if (suspicion === undefined || (!ended && compareGenerations({ inc, rev }, suspicion) <= 0)) return
  suspicions.delete(peerId)
  if (!ended && inc === suspicion.inc) emit(turn, { type: 'refuted', peerId })
  // A late death notice comes from a healed partition, and says nothing about the load.
  if (!ended && inc === suspicion.inc && !suspicion.verdict) noteSlow(turn, peerId)
  const mine = suspicion.accusers.has(ownRecord(state).peerId)
  if (!ended && mine && inc === suspicion.inc) state.counters.falseSuspicions++
}

/**
 * Declares banned peers dead, which also hides their descendants. Their records are ignored while the ban lasts.
 * Afterwards they refute the death notice as usual.
 */
export function onBanned(turn: Turn, peerIds: readonly string[]): void {
  const { state } = turn
  const self = ownRecord(state).peerId
  state.banned = new Set(peerIds.filter((peerId) => peerId !== self))
  for (const peerId of state.banned) {
    state.dials.delete(peerId)
    state.hints.delete(peerId)
    const known = state.registry.stored(peerId)
    if (known !== undefined) declareDead(turn, known.record)
  }
  turn.review = true
}

/** Whether an actor or its root is banned. */
export function isBanned({ banned }: CoreState, { peerId, root }: ActorRecord): boolean {
  return banned.size > 0 && (banned.has(peerId) || banned.has(root))
}
