import type { Libp2pComponents } from '../connections/dialling.ts'

/** Relayed connections of one relay, and of one actor. @limit Connections */
export const MAX_RELAYED_CONNECTIONS = 4_096

/** A relay opens one stream of this protocol for each connection that it carries. */
const STOP_PROTOCOL = '/libp2p/circuit/relay/0.2.0/stop'

/** The connections that this actor relays for others. */
export function countCircuits({ connectionsByPeer }: Libp2pComponents): number {
  let count = 0
  for (const connections of connectionsByPeer())
    for (const { streams } of connections)
      count += streams.filter(
        ({ protocol, direction }) => protocol === STOP_PROTOCOL && direction === 'outbound',
      ).length
  return count
}
