import { localInterfaces } from '../../node/network/connections/local-interfaces.ts'
import { isExternalAddress, isOfThisMachine, isRelayed } from '../../node/network/connections/multiaddrs.ts'
import type { Network } from '../../node/network/network.ts'

/** Whether this actor has a direct connection to a peer on another machine. */
export function isRemote(network: Network, peerId: string): boolean {
  const addresses: string[] = []
  const stopListening = network.eachConnection(({ remotePeer, remoteAddr }) => {
    if (remotePeer.toString() === peerId) addresses.push(remoteAddr.toString())
  })
  stopListening()
  const external = addresses.filter((address) => isExternalAddress(address) && !isRelayed(address))
  try {
    return external.some((address) => !isOfThisMachine(address, localInterfaces()))
  } catch {
    // The system does not list its interfaces. The link must still work, and only the choice of the arbiter asks.
    return false
  }
}
