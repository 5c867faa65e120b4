import type { CircuitRelayTransportComponents as Components } from '@libp2p/circuit-relay-v2'
import { serviceDependencies, start, stop, type Transport, transportSymbol } from '@libp2p/interface'
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import { isRelayed, relayedBy } from '../connections/multiaddrs.ts'
import type { Libp2pComponents } from '../connections/dialling.ts'
import type { RelayListener } from './relay-listener.ts'
import type { MeshSecrets } from '../security/mesh-secrets.ts'

/** Loads the circuit relay transport. */
export async function relayTransport(secrets: MeshSecrets): Promise<(components: Components) => Transport> {
  return (await import('./circuit-relay.ts')).relayTransport(secrets)
}

/** The relay transport of an actor that starts without listening at a relay. */
export interface LazyRelay {
  readonly make: (components: Components) => Transport
  /** Must be called before listening at a relay. */
  readonly load: () => Promise<void>
}

/** Loads the relay transport on first use. The package is large, and most actors never need it. */
export function lazyRelay(secrets: MeshSecrets): LazyRelay {
  let made: Transport | undefined
  let loading: Promise<Transport> | undefined
  let load = async (): Promise<Transport> => await Promise.reject(new Error('the actor has not started'))
  // A failure is not kept, because loading needs a free file descriptor.
  const loaded = async (): Promise<Transport> => {
    if (made !== undefined) return made
    loading ??= load().finally(() => {
      loading = undefined
    })
    return await loading
  }
  const make = (components: Components): Transport => {
    load = async () => {
      const transport = (await relayTransport(secrets))(components)
      await start(transport)
      made = transport
      return transport
    }
    return {
      [transportSymbol]: true,
      [serviceDependencies]: [],
      [Symbol.toStringTag]: 'greenroom/lazy-relay',
      dial: async (address, options) => await (await loaded()).dial(address, options),
      createListener: (options) => {
        if (made === undefined) throw new Error('the relay transport must be loaded before listening at a relay')
        return made.createListener(options)
      },
      listenFilter: (addresses: Multiaddr[]) => made?.listenFilter(addresses) ?? [],
      dialFilter: (addresses: Multiaddr[]) => addresses.filter((address) => isRelayed(address.toString())),
      stop: async () => {
        await loading?.catch(() => {})
        if (made !== undefined) await stop(made)
      },
    } as Transport & { stop(): Promise<void> }
  }
  return {
    make,
    load: async () => {
      await loaded()
    },
  }
}

/**
 * Takes a reservation at a relay. Each relay keeps one listener, however often this is called.
 *
 * @param relay the relay's address, with its peer id
 * @throws Error when the relay refuses or does not answer
 */
export async function listenAt({ transportManager, loadRelay }: Libp2pComponents, relay: string): Promise<void> {
  await loadRelay?.()
  const { RelayListener } = await import('./relay-listener.ts')
  const peer = relay.slice(relay.lastIndexOf('/p2p/'))
  const find = (): RelayListener | undefined =>
    transportManager
      .getListeners()
      .filter((listener) => listener instanceof RelayListener)
      .find((listener) => listener.relay.endsWith(peer))
  const address = multiaddr(relayedBy(relay))
  await (find()?.listen(address) ?? transportManager.listen([address]))
  const failure = find()?.failure
  if (failure !== undefined) throw failure
}
