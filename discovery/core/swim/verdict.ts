import { setNewest } from '../../../node/async/bounded.ts'
import type { ActorRecord } from '../../records/record.ts'
import type { Change } from '../registry/change.ts'
import type { Accusation, EndNotice } from '../registry/fact.ts'
import { keepAddresses } from './lost-roots.ts'
import { noteSlow } from './overload.ts'
import type { Message } from '../state/messages.ts'
import { enqueue, type Audience } from '../state/outbox.ts'
import { noteSeatChange } from '../election/closed-seats.ts'
import { noteMissing } from '../leases/missing-roots.ts'
import { indexRoot } from '../state/machines.ts'
import { type CoreState, emit, ownRecord, type Step } from '../state/state.ts'
import { compareLeaderClaims } from '../state/token.ts'
import { compareGenerations } from '../registry/version.ts'

/** Declares an actor dead on local evidence and publishes the notice. */
export function declareDead(step: Step, { peerId, inc, rev }: ActorRecord, audience: Audience = 'mesh'): void {
  const { state, now } = step
  const end: EndNotice = { peerId, inc, rev, state: 'dead', by: ownRecord(state).peerId, age: 0 }
  const merge = state.registry.mergeEnd(end, now)
  if (merge.outcome !== 'new') return
  state.counters.verdicts++
  applyChanges(step, merge.changes)
  enqueue(step, audience, { kind: 'end', end })
}

/**
 * Whether gossip only repeats deaths that this root has passed on. Each watcher publishes its own notice, and gossipsub
 * would take every one of them to every root. It would do the same with the accusations of roots that are behind.
 */
export function repeatsDeaths({ registry, outbox, election }: CoreState, message: Message): boolean {
  if (message.type !== 'facts' || message.facts.length === 0) return false
  const { claim, facts, offset = 0 } = message
  if (offset > election.offset) return false
  if (claim !== null && (election.claim === undefined || compareLeaderClaims(claim, election.claim) > 0)) return false
  const hasEnded = (subject: Accusation | EndNotice): boolean => {
    const known = registry.tombstone(subject.peerId)
    return known !== undefined && compareGenerations(subject, known) <= 0
  }
  return facts.every((fact) => {
    if (fact.kind === 'suspect') return hasEnded(fact.accusation)
    // A queued notice has not been passed on. This one takes its place.
    return fact.kind === 'end' && fact.end.state === 'dead' && !outbox.mesh.has(fact.end.peerId) && hasEnded(fact.end)
  })
}

/** Emits registry changes and updates the state that depends on the set of roots. */
export function applyChanges(step: Step, changes: readonly Change[]): void {
  const { state } = step
  for (const change of changes) {
    emit(step, change)
    if (change.record.parent !== undefined) continue
    step.review = true
    onRootChange(step, change)
    indexRoot(state, change)
    noteSeatChange(step, change)
    noteMissing(step, change)
    state.lost.delete(change.record.peerId)
    state.refusing.delete(change.record.peerId)
    const { name, inc } = change.record
    if (change.type === 'down' && change.why === 'dead') keepAddresses(step, change.record, { name, inc })
  }
}

function onRootChange(step: Step, { type, record }: Change): void {
  const { state } = step
  const self = ownRecord(state).peerId
  const { rings } = state.liveness
  if (type === 'up') rings.add(record.peerId, self)
  else if (type === 'down') rings.remove(record.peerId, self)
  state.liveness.notified.delete(record.peerId)
  clearSuspicion(step, record, type === 'down')
}

/** Removes a suspicion that was refuted or confirmed. */
function clearSuspicion(step: Step, { peerId, inc, rev }: ActorRecord, ended: boolean): void {
  const { state } = step
  const { suspicions } = state.liveness
  const suspicion = suspicions.get(peerId)
  if (suspicion === undefined || (!ended && compareGenerations({ inc, rev }, suspicion) <= 0)) return
  suspicions.delete(peerId)
  if (!ended && inc === suspicion.inc) emit(step, { type: 'refuted', peerId })
  // A late death notice comes from a healed partition, and says nothing about the load.
  if (!ended && inc === suspicion.inc && !suspicion.verdict) noteSlow(step, peerId)
  const mine = suspicion.accusers.has(ownRecord(state).peerId)
  if (!ended && mine && inc === suspicion.inc) state.counters.falseSuspicions++
}

/**
 * Declares banned peers dead, which also hides their descendants. Their records are ignored while the ban lasts.
 * Afterwards they refute the death notice as usual.
 */
export function onBanned(step: Step, peerIds: readonly string[]): void {
  const { state } = step
  const self = ownRecord(state).peerId
  state.banned = new Set(peerIds.filter((peerId) => peerId !== self))
  for (const peerId of state.banned) {
    state.dials.delete(peerId)
    state.hints.delete(peerId)
    const known = state.registry.stored(peerId)
    if (known !== undefined) declareDead(step, known.record)
  }
  step.review = true
}

/** Shuts an actor out until it restarts, which may be its upgrade. A root's death also hides its descendants. */
export function onTooOld(step: Step, record: ActorRecord): void {
  const { state } = step
  setNewest(state.tooOld, record.peerId, record.inc, state.limits.exited)
  if (record.parent === undefined && ownRecord(state).parent === undefined) declareDead(step, record)
}

/** Whether a message is from an actor that is too old, and has no record that shows its restart. */
export function isShutOut({ tooOld }: CoreState, from: string, message: Message): boolean {
  const inc = tooOld.get(from)
  if (inc === undefined) return false
  const facts = 'facts' in message ? message.facts : []
  return !facts.some(
    (fact) => fact.kind === 'record' && fact.known.record.peerId === from && fact.known.record.inc > inc,
  )
}

/** Whether an actor or its root is banned. */
export function isBanned({ banned }: CoreState, { peerId, root }: ActorRecord): boolean {
  return banned.size > 0 && (banned.has(peerId) || banned.has(root))
}
