import type { Libp2p } from '@libp2p/interface'
import type { InnerParts } from './dialling.ts'
import { inOrderOfReach, ownInterfaces } from './local-interfaces.ts'
import { isRelayed, leadsOutside } from '../nat/relay.ts'

/**
 * The addresses that others are told of an actor, in the order in which they should try them.
 *
 * @param found those that it does not listen at itself
 */
export function toldAddresses(
  node: Libp2p,
  addresses: InnerParts['addressManager'],
  found: readonly string[] = [],
): string[] {
  vouchForOwn(addresses)
  const own = node.getMultiaddrs().map(String)
  const told = [...new Set([...own, ...found])].filter((address) => !isRelayed(address) || leadsOutside(address))
  return told.length < 2 ? told : inOrderOfReach(told, ownInterfaces())
}

/** The addresses at which processes of this machine reach an actor: also those in whose place others are told something else. */
export function nearbyAddresses(node: Libp2p, { addressManager, transportManager }: InnerParts): string[] {
  const listening = transportManager.getListeners().flatMap((listener) => listener.getAddrs().map(String))
  const own = listening
    .filter((address) => !isRelayed(address))
    .map((address) => `${address}/p2p/${node.peerId.toString()}`)
  return inOrderOfReach([...new Set([...own, ...toldAddresses(node, addressManager)])], ownInterfaces())
}

/** libp2p tells of a public address only once strangers have reached it there; these are the own listeners of this actor. */
function vouchForOwn(addresses: InnerParts['addressManager']): void {
  for (const { multiaddr: address, type, verified } of addresses.getAddressesWithMetadata())
    if (type === 'transport' && !verified) addresses.confirmObservedAddr(address, { type: 'transport' })
}
