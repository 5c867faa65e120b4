import type { Libp2p } from '@libp2p/interface'
import type { Libp2pComponents } from './dialling.ts'
import { framingOf, inDialOrder, localInterfaces, reachOf } from './local-interfaces.ts'
import { isExternalAddress, isRelayed, relayIn } from './multiaddrs.ts'

/** Addresses that an actor or gateway announces. One of each kind has priority. @limit Internal */
// A record holds no more.
export const MAX_ADVERTISED_ADDRESSES = 8

/**
 * The addresses to advertise, in the order in which peers should dial them.
 *
 * @param found external addresses, learnt from port mapping or dial-back
 */
export function announcedAddresses(
  node: Libp2p,
  addresses: Libp2pComponents['addressManager'],
  found: readonly string[] = [],
): string[] {
  confirmListenAddresses(addresses)
  const own = node.getMultiaddrs().map(String)
  const announced = [...new Set([...own, ...found])].filter(
    (address) => !isRelayed(address) || isExternalAddress(address),
  )
  if (announced.length < 2) return announced
  const interfaces = localInterfaces()
  return selectAddresses(inDialOrder(announced, interfaces), interfaces)
}

/** The addresses for processes on this machine, including listen addresses that `announce` hides from others. */
export function nearbyAddresses(node: Libp2p, parts: Libp2pComponents): string[] {
  const own = listeningOf(parts)
    .filter((address) => !isRelayed(address))
    .map((address) => `${address}/p2p/${node.peerId.toString()}`)
  const all = [...new Set([...own, ...announcedAddresses(node, parts.addressManager)])]
  return all.length < 2 ? all : inDialOrder(all, localInterfaces())
}

export function listeningOf({ transportManager }: Libp2pComponents): string[] {
  return transportManager.getListeners().flatMap((listener) => listener.getAddrs().map(String))
}

/** libp2p advertises a public address only after it has been verified. Our own listeners need no verification. */
function confirmListenAddresses(addresses: Libp2pComponents['addressManager']): void {
  for (const { multiaddr: address, type, verified } of addresses.getAddressesWithMetadata())
    if (type === 'transport' && !verified) addresses.confirmObservedAddr(address, { type: 'transport' })
}

/**
 * Shortens a list to {@link MAX_ADVERTISED_ADDRESSES}, and keeps its order. The first address of each kind of route has
 * priority, so that many interfaces cannot displace a relay, IPv6 or the address for this machine's own processes.
 *
 * @param addresses in dial order
 * @param interfaces interface names by IP address
 */
export function selectAddresses(addresses: readonly string[], interfaces: ReadonlyMap<string, string>): string[] {
  const routes = Map.groupBy(addresses, (address) => routeOf(address, interfaces))
  const firsts = [...routes].flatMap(([route, [first]]) => (route === undefined ? [] : [first!]))
  // Each end of the dial order is the only way for some peers: the first for other machines, the last for this one.
  const byPriority = new Set([...addresses.slice(0, 1), ...firsts.slice(-2), ...firsts, ...addresses])
  const selected = new Set(byPriority.values().take(MAX_ADVERTISED_ADDRESSES))
  return addresses.filter((address) => selected.has(address))
}

/** Names the kind of route that an address offers; undefined if it only gets room that is left over. */
function routeOf(address: string, interfaces: ReadonlyMap<string, string>): string | undefined {
  const reach = reachOf(address, interfaces)
  const family = address.split('/')[1]
  if (reach === 'bridge' || reach === 'relayedByBridge') return undefined
  if (reach === 'relayed') return `${relayIn(address)?.split('/').at(-1)} ${family}`
  if (reach === 'external') return `${family} ${framingOf(address)}`
  return reach
}
