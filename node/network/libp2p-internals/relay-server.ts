import { setMaxListeners } from 'node:events'
import type { CircuitRelayService } from '@libp2p/circuit-relay-v2'
import type { Connection, Libp2pEvents, PeerId, TypedEventTarget } from '@libp2p/interface'

interface Components {
  readonly events: TypedEventTarget<Libp2pEvents>
  readonly connectionManager: { getConnections(peer: PeerId): Connection[] }
}

/**
 * Makes each reservation at a relay last exactly as long as its holder is connected.
 *
 * libp2p goes by a two-hour timer instead. That keeps the reservations of peers that have ended, and drops those of
 * peers that renew late. The timer that a renewal starts also cannot be stopped (retimeable-signal 1.0), so it cuts
 * every relayed connection two hours later, however often the holder renews.
 */
export function tieReservationsToConnections({ reservations }: CircuitRelayService, components: Components): void {
  const isConnected = (peer: PeerId): boolean =>
    components.connectionManager.getConnections(peer).some(({ status }) => status === 'open')
  const set = reservations.set.bind(reservations)
  reservations.set = (peer, reservation) => {
    reservation.signal.clear()
    const signal = Object.assign(new AbortController().signal, { reset: () => {}, clear: () => {} })
    // Every connection that is relayed to the peer listens to it.
    setMaxListeners(0, signal)
    if (isConnected(peer)) set(peer, { ...reservation, signal })
  }
  components.events.addEventListener('connection:close', ({ detail: { remotePeer } }) => {
    if (!isConnected(remotePeer)) reservations.delete(remotePeer)
  })
}
