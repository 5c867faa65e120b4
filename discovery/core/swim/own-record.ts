import type { ActorRecord, ActorStatus } from '../../records/record.ts'
import type { Fact, VerifiedRecord } from '../registry/fact.ts'
import { flush, enqueue } from '../state/outbox.ts'
import type { Change } from '../registry/change.ts'
import { emit, ownRecord, send, type Step } from '../state/state.ts'
import { compareVersions, type Version } from '../registry/version.ts'

/** Asks the shell to sign this actor's record. The version must not be below a pending one. */
export function requestSign(step: Step, version: Version, status?: ActorStatus): void {
  const { state, effects } = step
  const own = ownRecord(state)
  const wanted = { ...version, status: status ?? state.signing?.status ?? own.status }
  state.signing = wanted
  effects.push({ type: 'sign', ...wanted })
}

/** Requests the next version of this actor's record, after its content or status changed. */
export function requestNext(step: Step, status?: ActorStatus): void {
  const { inc, rev, seq } = step.state.signing ?? ownRecord(step.state)
  requestSign(step, { inc, rev, seq: seq + 1 }, status)
}

/** Merges and publishes this actor's signed record. Returns the registry changes, or undefined if it is stale. */
export function mergeOwnRecord(step: Step, own: VerifiedRecord): readonly Change[] | undefined {
  const { state, now } = step
  const before = state.own?.record
  if (before !== undefined && compareVersions(own.record, before) <= 0) return undefined
  state.own = own
  if (state.signing !== undefined && compareVersions(own.record, state.signing) >= 0) state.signing = undefined
  step.review = true
  const { changes } = state.registry.mergeRecord(own, now)
  const fact = { kind: 'record', known: own } as const
  enqueue(step, 'mesh', fact)
  if (before?.inc === own.record.inc && isUrgent(before, own.record)) sendToNeighbours(step, fact)
  return changes
}

/** A just reconnected accuser may not receive gossip yet, and an election should not wait for a batch. */
function isUrgent(before: ActorRecord, { rev, status, seat }: ActorRecord): boolean {
  return before.rev < rev || status === 'leaving' || before.seat?.turn !== seat?.turn
}

function sendToNeighbours(step: Step, fact: Fact): void {
  const { links, registry } = step.state
  for (const peerId of links.keys())
    if (registry.stored(peerId)?.record.parent === undefined)
      send(step, peerId, { type: 'facts', facts: [fact], claim: null })
}

/** Sends the `left` record directly to every neighbour. The streams close next, so gossip might be lost. */
export function announceLeave(step: Step, own: VerifiedRecord): void {
  const { state } = step
  const facts = [{ kind: 'record', known: own }] as const
  for (const peerId of state.links.keys()) {
    send(step, peerId, { type: 'facts', facts, claim: state.election.claim ?? null })
  }
  flush(step)
  emit(step, { type: 'left' })
}
