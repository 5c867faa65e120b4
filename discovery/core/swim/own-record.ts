import type { ActorStatus } from '../../records/record.ts'
import { handOver } from '../election/step-down.ts'
import type { Fact, VerifiedRecord } from '../registry/fact.ts'
import { flush, enqueue } from '../state/outbox.ts'
import type { Change } from '../registry/change.ts'
import { emit, ownRecord, send, type Turn } from '../state/state.ts'
import { compareVersions, type Version } from '../registry/version.ts'

/** Asks the shell to sign this actor's record. The version must not be below a pending one. */
export function requestSign(turn: Turn, version: Version, status?: ActorStatus): void {
  const { state, effects } = turn
  const own = ownRecord(state)
  const wanted = { ...version, status: status ?? state.signing?.status ?? own.status }
  state.signing = wanted
  effects.push({ type: 'sign', ...wanted })
}

/** Requests the next version of this actor's record, after its content or status changed. */
export function requestNext(turn: Turn, status?: ActorStatus): void {
  const { inc, rev, seq } = turn.state.signing ?? ownRecord(turn.state)
  requestSign(turn, { inc, rev, seq: seq + 1 }, status)
}

/** Merges and publishes this actor's signed record. Returns the registry changes, or undefined if it is stale. */
export function mergeOwnRecord(turn: Turn, own: VerifiedRecord): readonly Change[] | undefined {
  const { state, now } = turn
  const before = state.own?.record
  if (before !== undefined && compareVersions(own.record, before) <= 0) return undefined
  state.own = own
  if (state.signing !== undefined && compareVersions(own.record, state.signing) >= 0) state.signing = undefined
  turn.review = true
  const { changes } = state.registry.mergeRecord(own, now)
  const fact = { kind: 'record', known: own } as const
  enqueue(turn, 'mesh', fact)
  if (before?.inc === own.record.inc && before.rev < own.record.rev) sendToNeighbours(turn, fact)
  return changes
}

/** Sends a refutation directly, because a just reconnected accuser may not receive gossip yet. */
function sendToNeighbours(turn: Turn, fact: Fact): void {
  const { links, registry } = turn.state
  for (const peerId of links.keys())
    if (registry.stored(peerId)?.record.parent === undefined)
      send(turn, peerId, { type: 'facts', facts: [fact], claim: null })
}

/** Sends the `left` record directly to every neighbour. The streams close next, so gossip might be lost. */
export function announceLeave(turn: Turn, own: VerifiedRecord): void {
  const { state } = turn
  const facts = [{ kind: 'record', known: own }] as const
  for (const peerId of state.links.keys()) {
    send(turn, peerId, { type: 'facts', facts, claim: state.election.claim ?? null })
  }
  const { successor } = state.election
  if (successor !== undefined) handOver(turn, successor)
  flush(turn)
  emit(turn, { type: 'left' })
}
