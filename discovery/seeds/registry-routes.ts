import { showActor } from '../../node/errors/errors.ts'
import { isExternalAddress } from '../../node/network/connections/multiaddrs.ts'
import type { RouteMap } from '../../node/network/routes/route-map.ts'
import { isShortOfTime } from '../core/swim/overload.ts'
import type { Discovery } from '../shell/discovery.ts'

/** An actor's registry, as routing reads it. @param isOff whether its tree neither relays nor is relayed */
export function routeMapOf(discovery: Discovery, isOff: boolean): RouteMap {
  const { self, root } = discovery
  const { registry } = discovery.state
  return {
    name: showActor(self),
    isOff,
    isOverloaded: () => isShortOfTime(discovery.state, discovery.now()),
    isSuspect: (peer) => discovery.state.liveness.suspicions.has(peer),
    planner: () => (root === self.id ? undefined : root),
    mayBeRemote: (peer) =>
      registry.get(peer)?.root !== root && registry.roots().some(({ addrs }) => addrs.some(isExternalAddress)),
    whenKnown: async (peer) => {
      if (registry.tombstone(peer) === undefined) await discovery.whenRegistered(peer)
    },
    rootOf: (peer) => registry.get(peer)?.root,
    onUp: (listener) => {
      discovery.onEvent((event) => {
        if (event.type === 'up') listener(event.record.peerId)
      })
    },
    plan: async (peer, history, width = 'any') => {
      const { chooseRelays } = await import('./choose-relays.ts')
      const record = registry.get(peer)
      if (record === undefined) return undefined
      const { roots, isPartial } = chooseRelays({ discovery, history, target: record.root, width })
      const relays = roots.filter(({ peerId }) => peerId !== peer)
      return {
        name: record.name,
        root: record.root,
        isOff: registry.get(record.root)?.adverts?.relay === 'off',
        relays: relays.map(({ peerId, name, addrs }) => ({ id: peerId, name, addresses: addrs })),
        isPartial,
      }
    },
  }
}
