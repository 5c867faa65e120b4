import type { Libp2p } from '@libp2p/interface'
import type { Libp2pComponents } from './dialling.ts'
import { inDialOrder, localInterfaces } from './local-interfaces.ts'
import { isRelayed, isExternalAddress } from './multiaddrs.ts'
import { selectAddresses } from './select-addresses.ts'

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
export function nearbyAddresses(node: Libp2p, { addressManager, transportManager }: Libp2pComponents): string[] {
  const listening = transportManager.getListeners().flatMap((listener) => listener.getAddrs().map(String))
  const own = listening
    .filter((address) => !isRelayed(address))
    .map((address) => `${address}/p2p/${node.peerId.toString()}`)
  return inDialOrder([...new Set([...own, ...announcedAddresses(node, addressManager)])], localInterfaces())
}

/** libp2p advertises a public address only after it has been verified. Our own listeners need no verification. */
function confirmListenAddresses(addresses: Libp2pComponents['addressManager']): void {
  for (const { multiaddr: address, type, verified } of addresses.getAddressesWithMetadata())
    if (type === 'transport' && !verified) addresses.confirmObservedAddr(address, { type: 'transport' })
}
