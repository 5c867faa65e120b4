import type { Host } from '../../node/network/host.ts'
import { isExternalAddress, outerRelay, relayAddress } from '../../node/network/connections/multiaddrs.ts'
import type { RelayReservations } from '../../node/network/nat/relay-reservations.ts'
import type { Discovery } from '../shell/discovery.ts'

/**
 * Keeps a relay reservation for a child, at its root or at the root's current relay. Returns a stop function.
 *
 * @param root the root's peer id
 * @param relay the relay address that the child started with, if any
 */
export function followRootRelay(
  host: Host,
  discovery: Pick<Discovery, 'state' | 'onEvent'>,
  root: string,
  relay: string | undefined,
): () => void {
  let at = peerIn(relay)
  let reservations: RelayReservations | undefined
  let over = false
  const keep = async (address: string): Promise<void> => {
    const peerId = (at = peerIn(address) ?? '')
    const { RelayReservations } = await import('../../node/network/nat/relay-reservations.ts')
    if (over || peerId !== at) return
    reservations?.close()
    reservations = new RelayReservations(host, [{ peerId, addrs: [address] }])
  }
  const follow = (addresses: readonly string[]): void => {
    const now = outerRelay(addresses) ?? (addresses.some(isExternalAddress) ? relayAddress(addresses) : undefined)
    if (now !== undefined && peerIn(now) !== at) void keep(now)
  }
  if (relay !== undefined) void keep(relay)
  const unlisten = discovery.onEvent((event) => {
    if ((event.type === 'up' || event.type === 'updated') && event.record.peerId === root) follow(event.record.addrs)
  })
  follow(discovery.state.registry.get(root)?.addrs ?? [])
  return () => {
    over = true
    unlisten()
    reservations?.close()
  }
}

/** The peer id that an address ends in. */
function peerIn(address: string | undefined): string | undefined {
  return /\/p2p\/([^/]+)$/.exec(address ?? '')?.[1]
}
