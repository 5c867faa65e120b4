import type { Libp2p } from '@libp2p/interface'
import type { InnerParts } from './dialling.ts'
import { inOrderOfReach, ownInterfaces } from './local-interfaces.ts'
import { isRelayed, leadsOutside } from './multiaddrs.ts'

/**
 * The addresses to advertise, in the order in which peers should dial them.
 *
 * @param found external addresses, learnt from port mapping or dial-back
 */
export function toldAddresses(
  node: Libp2p,
  addresses: InnerParts['addressManager'],
  found: readonly string[] = [],
): string[] {
  confirmListenAddresses(addresses)
  const own = node.getMultiaddrs().map(String)
  const announced = [...new Set([...own, ...found])].filter((address) => !isRelayed(address) || leadsOutside(address))
  return announced.length < 2 ? announced : inOrderOfReach(announced, ownInterfaces())
}

/** The addresses for processes on this machine, including listen addresses that `announce` hides from others. */
export function nearbyAddresses(node: Libp2p, { addressManager, transportManager }: InnerParts): string[] {
  const listening = transportManager.getListeners().flatMap((listener) => listener.getAddrs().map(String))
  const own = listening
    .filter((address) => !isRelayed(address))
    .map((address) => `${address}/p2p/${node.peerId.toString()}`)
  return inOrderOfReach([...new Set([...own, ...toldAddresses(node, addressManager)])], ownInterfaces())
}

/** libp2p advertises a public address only after it has been verified. Our own listeners need no verification. */
function confirmListenAddresses(addresses: InnerParts['addressManager']): void {
  for (const { multiaddr: address, type, verified } of addresses.getAddressesWithMetadata())
    if (type === 'transport' && !verified) addresses.confirmObservedAddr(address, { type: 'transport' })
}
