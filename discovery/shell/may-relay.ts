import { type CoreState, ownRecord } from '../core/state/state.ts'

/** Whether this root and another are in a large mesh, and both say that they use its relays. */
export function mayRelay(state: CoreState, peerId: string): boolean {
  const choices = [ownRecord(state), state.registry.get(peerId)].map((record) => record?.adverts?.relay)
  return state.liveness.rings.isLarge && choices.every((relay) => relay === 'on' || relay === 'resident')
}
