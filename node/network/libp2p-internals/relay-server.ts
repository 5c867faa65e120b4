import { setMaxListeners } from 'node:events'
import type { CircuitRelayService, RelayReservation } from '@libp2p/circuit-relay-v2'
import type { Connection, Libp2p, Libp2pEvents, PeerId, Stream, TypedEventTarget } from '@libp2p/interface'
import { multiaddr } from '@multiformats/multiaddr'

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
    if (isConnected(peer)) set(peer, { ...reservation, signal: endlessSignal() })
  }
  components.events.addEventListener('connection:close', ({ detail: { remotePeer } }) => {
    if (!isConnected(remotePeer)) reservations.delete(remotePeer)
  })
}

/** Makes a relay forward to any connected peer, as if each held a reservation. */
export function waiveReservations({ reservations }: CircuitRelayService): void {
  const get = reservations.get.bind(reservations)
  const waived: RelayReservation = { addr: multiaddr(), expiry: new Date(0), signal: endlessSignal() }
  reservations.get = (peer) => get(peer) ?? waived
}

function endlessSignal(): RelayReservation['signal'] {
  const signal = Object.assign(new AbortController().signal, { reset: () => {}, clear: () => {} })
  // Every connection that is relayed to the peer listens to it.
  setMaxListeners(0, signal)
  return signal
}

type Registrar = Pick<Libp2p, 'handle'>

/**
 * Gives a relay server streams that take one `message` listener at a time, from any connection that may be a carrier.
 *
 * circuit-relay-v2 4.2 joins its streams with `pipe(src, dst, src)`, which attaches two queues to `src` and reads only the
 * first. The second would keep every byte that the dialler sends for as long as the connection lasts. A relay with a data
 * limit adds a counting listener too, so this suits only relays without one.
 */
export function withHopStreams<C extends { readonly registrar: Registrar }>(
  components: C,
  onDemand: WeakSet<Connection>,
): C {
  const { registrar } = components
  const handle: Registrar['handle'] = async (protocol, handler, options) =>
    await registrar.handle(
      protocol,
      async (stream, connection) =>
        await handler(singleReader(stream), onDemand.has(connection) ? connection : asCarrier(connection)),
      options,
    )
  const narrowed = Object.create(registrar, { handle: { value: handle } }) as unknown
  return Object.create(components, { registrar: { value: narrowed } }) as C
}

/** The server refuses a relayed dialler by its address. But a program that shares a port may have no other way to it. */
function asCarrier(connection: Connection): Connection {
  if (connection.direct) return connection
  const remoteAddr = multiaddr(`/p2p/${connection.remotePeer.toString()}`)
  return Object.create(connection, { remoteAddr: { value: remoteAddr } }) as Connection
}

function singleReader(stream: Stream): Stream {
  // Metrics may be listening already.
  const others = stream.listenerCount('message')
  const add = stream.addEventListener.bind(stream) as EventTarget['addEventListener']
  const addEventListener: EventTarget['addEventListener'] = (type, ...rest) => {
    if (type !== 'message' || stream.listenerCount(type) <= others) add(type, ...rest)
  }
  return Object.assign(stream, { addEventListener })
}
