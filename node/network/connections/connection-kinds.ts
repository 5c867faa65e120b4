import type { Connection, PeerId } from '@libp2p/interface'
import { isRelayed } from './multiaddrs.ts'

/** Relayed connections that were made because no address of the peer answered. They can be made again when needed. */
export const onDemand = new WeakSet<Connection>()

/** Direct connections that hole punching has made. Neither side can make one again by a dial. */
export const punched = new WeakSet<Connection>()

/**
 * The open connections that may carry a relayed one, direct ones first. On-demand connections may not, so a route has
 * one relay besides those in the peers' own addresses.
 */
export function carriersTo(node: { getConnections(peer?: PeerId): Connection[] }, peer?: PeerId): Connection[] {
  const open = node.getConnections(peer).filter((connection) => connection.status === 'open')
  const carriers = open.filter((connection) => !onDemand.has(connection))
  const direct = carriers.filter(({ remoteAddr }) => !isRelayed(remoteAddr.toString()))
  return direct.length > 0 ? direct : carriers
}
