import type { ActorRecord } from '../../records/record.ts'
import { ownRecord, type CoreState, type Turn } from '../state/state.ts'
import { declareDead } from './verdict.ts'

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
