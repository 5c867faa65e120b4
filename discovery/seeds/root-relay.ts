import type { Network } from '../../node/network/network.ts'
import { isExternalAddress, outerRelay, relayAddress } from '../../node/network/connections/multiaddrs.ts'
import { CurrentRelay } from '../../node/network/reservations/current-relay.ts'
import type { Discovery } from '../shell/discovery.ts'

/**
 * Keeps a relay reservation for a child, at its root or at the root's current relay. Returns a stop function.
 *
 * @param root the root's peer id
 * @param relay the relay address that the child started with, if any
 */
export function followRootRelay(
  network: Network,
  discovery: Pick<Discovery, 'state' | 'onEvent'>,
  root: string,
  relay: string | undefined,
): () => void {
  const current = new CurrentRelay(network)
  const follow = (addresses: readonly string[]): void =>
    current.use(outerRelay(addresses) ?? (addresses.some(isExternalAddress) ? relayAddress(addresses) : undefined))
  current.use(relay)
  const unlisten = discovery.onEvent((event) => {
    if ((event.type === 'up' || event.type === 'updated') && event.record.peerId === root) follow(event.record.addrs)
  })
  const known = discovery.state.registry.get(root)
  if (known !== undefined) follow(known.addrs)
  return () => {
    unlisten()
    current.use(undefined)
  }
}
