import { type Listener, type Transport, transportSymbol } from '@libp2p/interface'
import { tcp } from '@libp2p/tcp'
import type { Multiaddr } from '@multiformats/multiaddr'
import type { Libp2pOptions } from 'libp2p'
import { isSp, isWebSocket } from './transport-addresses.ts'

type MakeTransport = NonNullable<Libp2pOptions['transports']>[number]

const DAY_MS = 24 * 60 * 60 * 1_000

export interface OptionalTransport {
  readonly name: string
  readonly matches: (address: string) => boolean
  readonly load: () => Promise<(components: Parameters<MakeTransport>[0]) => Pick<Transport, 'dial' | 'createListener'>>
}

const OPTIONAL = new Set<OptionalTransport>([
  { name: 'websocket', matches: isWebSocket, load: async () => (await import('./websocket.ts')).webSocketTransport },
  { name: 'nanomsg', matches: isSp, load: async () => (await import('./sp/pair-transport.ts')).pairTransport },
])

/** The address that each direct listener was given. */
export const listenAddresses: WeakMap<Listener, Multiaddr> = new WeakMap()

/** Gives later nodes one more transport. With it, observers, guests and joiners reach a test mesh. */
export function addTransport(transport: OptionalTransport): void {
  OPTIONAL.add(transport)
}

/** The transports for direct connections. All but TCP are loaded when an address first needs them. */
export async function directTransports(listen: readonly string[] = []): Promise<MakeTransport[]> {
  return [
    tcpTransport,
    ...(await Promise.all(OPTIONAL.values().map(async (optional) => await onDemand(optional, listen)))),
  ]
}

const tcpTransport: MakeTransport = (components) => {
  // Without `exclusive`, all workers of node:cluster share one port. The transport passes it on to server.listen().
  const listenOpts = { noDelay: true, exclusive: true }
  const timeouts = { inboundSocketInactivityTimeout: DAY_MS, outboundSocketInactivityTimeout: DAY_MS }
  const transport = tcp({ listenOpts, ...timeouts })(components)
  // It would claim every address that starts with /unix.
  const stockFilter = transport.listenFilter.bind(transport)
  const filter = (addresses: Multiaddr[]): Multiaddr[] => stockFilter(addresses).filter((one) => !isSp(one.toString()))
  const stockListener = transport.createListener.bind(transport)
  const createListener: Transport['createListener'] = (options) => keepingAddresses(stockListener(options))
  return Object.assign(transport, { listenFilter: filter, dialFilter: filter, createListener })
}

/**
 * A listener on all interfaces lists them whenever it is asked for its addresses, also from timers. That throws while no
 * file descriptor is free, so the last answer stands in.
 */
function keepingAddresses(listener: Listener): Listener {
  const read = listener.getAddrs.bind(listener)
  let latest: Multiaddr[] = []
  const getAddrs = (): Multiaddr[] => {
    try {
      latest = read()
      return latest
    } catch (error) {
      if (latest.length === 0) throw error
      return latest
    }
  }
  const stockListen = listener.listen.bind(listener)
  const listen = async (address: Multiaddr): Promise<void> => {
    listenAddresses.set(listener, address)
    await stockListen(address)
  }
  return Object.assign(listener, { getAddrs, listen })
}

async function onDemand({ name, matches, load }: OptionalTransport, listen: readonly string[]): Promise<MakeTransport> {
  // libp2p creates listeners synchronously.
  const makeNow = listen.some(matches) ? await load() : undefined
  const filter = (addresses: Multiaddr[]): Multiaddr[] => addresses.filter((address) => matches(address.toString()))
  return (components): Transport => {
    let transport = makeNow?.(components)
    return {
      [transportSymbol]: true,
      [Symbol.toStringTag]: `greenroom/${name}`,
      listenFilter: filter,
      dialFilter: filter,
      dial: async (address, options) => {
        const make = await load()
        transport ??= make(components)
        return await transport.dial(address, options)
      },
      createListener: (options) => {
        if (transport === undefined) throw new Error(`a ${name} listen address must be given when the node starts`)
        return keepingAddresses(transport.createListener(options))
      },
    }
  }
}
