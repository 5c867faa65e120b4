// What a large mesh saves. Each saving needs other ways to every root, which relays give. So neither applies while a root
// refuses relays: one hub may then be the only way to it.
import type { CoreState } from './state.ts'

/** Up to this many roots, the copies of gossip cost little. */
export const MAX_DENSE_GOSSIP_ROOTS = 32

/** Whether gossip is forwarded to about three neighbours instead of six. */
export function hasSparseGossip(state: CoreState): boolean {
  return state.registry.rootCount > MAX_DENSE_GOSSIP_ROOTS && allUseRelays(state)
}

/** Whether a connection that was never called may close without a test of whether its peer can be dialled. */
export function skipsTestDials(state: CoreState): boolean {
  return state.liveness.rings.isLarge && allUseRelays(state)
}

function allUseRelays({ registry }: CoreState): boolean {
  return registry.roots().every(({ adverts }) => adverts?.relay === 'on' || adverts?.relay === 'resident')
}
