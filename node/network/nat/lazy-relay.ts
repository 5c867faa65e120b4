import type { CircuitRelayTransportComponents as Components } from '@libp2p/circuit-relay-v2'
import { serviceDependencies, start, stop, type Transport, transportSymbol } from '@libp2p/interface'
import type { Multiaddr } from '@multiformats/multiaddr'
import { isRelayed } from './relay.ts'

/** Loads the circuit relay transport. */
export async function relayTransport(): Promise<(components: Components) => Transport> {
  return (await import('../libp2p-internals/circuit-relay.ts')).relayTransport()
}

/** The relays of an actor that listened at none when it started. */
export interface LazyRelay {
  readonly make: (components: Components) => Transport
  /** Lets it listen at relays as well. */
  readonly load: () => Promise<void>
}

/** A transport that is loaded when it is needed: most actors never reach another one by a relay, and the package is a large one. */
export function lazyRelay(): LazyRelay {
  let made: Transport | undefined
  let loading: Promise<Transport> | undefined
  let load = async (): Promise<Transport> => await Promise.reject(new Error('the actor has not started'))
  const loaded = async (): Promise<Transport> => await (loading ??= load())
  const make = (components: Components): Transport => {
    load = async () => {
      const transport = (await relayTransport())(components)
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
        if (made === undefined) throw new Error('an actor that listens at a relay says so when it starts')
        return made.createListener(options)
      },
      listenFilter: (addresses: Multiaddr[]) => made?.listenFilter(addresses) ?? [],
      dialFilter: (addresses: Multiaddr[]) => addresses.filter((address) => isRelayed(address.toString())),
      stop: async () => {
        if (loading !== undefined) await stop(await loading)
      },
    } as Transport & { stop(): Promise<void> }
  }
  return { make, load: async () => void (await loaded()) }
}
