import {
  circuitRelayServer,
  type CircuitRelayServerComponents,
  type CircuitRelayService,
  circuitRelayTransport,
  type CircuitRelayTransportComponents as Components,
} from '@libp2p/circuit-relay-v2'
import { type Connection, type Listener, type PeerId, serviceDependencies, type Transport } from '@libp2p/interface'
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import { RelayListener } from './relay-listener.ts'
import { isRelayed, relayIn } from '../connections/multiaddrs.ts'
import { carriersTo, onDemand } from '../connections/connection-kinds.ts'
import type { TransportDialOptions } from '../connections/dialling.ts'
import { bestOf } from '../connections/duplicate-connections.ts'
import { tieReservationsToConnections, withHopStreams } from '../libp2p-internals/relay-server.ts'
import { reservationStoreOf } from '../libp2p-internals/reservation-store.ts'
import type { MeshSecrets } from '../security/mesh-secrets.ts'
import { withHandoff } from '../handoff/handoff-dial.ts'
import { MAX_RELAYED_CONNECTIONS } from './relay-limits.ts'
import { RelayUnreachable } from '../transports/relay-unreachable.ts'
import { describeError } from '../../errors/errors.ts'

/** Connected actors that hold a reservation at one relay. @limit Internal */
// Further actors are reachable only from their own machine.
const MAX_RELAYED_ACTORS = 4_096

/** Milliseconds that a request to or through a relay may take. A busy peer answers late; callers set shorter limits. */
const RELAY_REQUEST_MS = 3_600_000

export type ServerComponents = CircuitRelayServerComponents & Pick<Components, 'events'>
type Connections = Pick<Components['connectionManager'], 'getConnections'>

/**
 * A circuit relay v2 server, without libp2p's limits for public relays. It lets a root forward connections to actors
 * that cannot be dialled. Relayed traffic is encrypted end to end.
 */
export function relayService(): (components: ServerComponents) => CircuitRelayService {
  const make = circuitRelayServer({
    hopTimeout: RELAY_REQUEST_MS,
    reservations: { maxReservations: MAX_RELAYED_ACTORS, applyDefaultLimit: false },
    maxInboundHopStreams: MAX_RELAYED_CONNECTIONS,
    maxOutboundHopStreams: MAX_RELAYED_CONNECTIONS,
    maxOutboundStopStreams: MAX_RELAYED_CONNECTIONS,
  })
  return (components) => {
    const server = make(withHopStreams(withCarriersOnly(withoutSockets(components)), onDemand))
    tieReservationsToConnections(server, withDirectOnly(components))
    return server
  }
}

/** Hides unix sockets from the server. A client fails to start if its reservation lists one. */
function withoutSockets<C extends { readonly addressManager: { getAddresses(): Multiaddr[] } }>(components: C): C {
  const { addressManager } = components
  const ports = (): Multiaddr[] =>
    addressManager.getAddresses().filter((address) => address.toString().includes('/tcp/'))
  const narrowed = Object.create(addressManager, { getAddresses: { value: ports } }) as C['addressManager']
  return Object.create(components, { addressManager: { value: narrowed } }) as C
}

/** The transport of an actor that listens at a relay. */
export function relayTransport(secrets: MeshSecrets): (components: Components) => Transport {
  const make = circuitRelayTransport({
    reservationCompletionTimeout: RELAY_REQUEST_MS,
    // libp2p discards queued requests, without settling them, whenever one succeeds.
    reservationConcurrency: Number.POSITIVE_INFINITY,
    maxInboundStopStreams: MAX_RELAYED_CONNECTIONS,
    maxOutboundStopStreams: MAX_RELAYED_CONNECTIONS,
  })
  // The transport requires identify to discover relays. Ours are configured, and child actors lack that service.
  return (components) => {
    const transport = make(withCarriersOnly(withoutUpkeep(components)))
    const store = reservationStoreOf(transport)
    if (store !== undefined) transport.createListener = (): Listener => new RelayListener(store, components)
    const dialBy: Transport['dial'] = transport.dial.bind(transport)
    const dialRelay: Transport['dial'] = async (address, options) => {
      // Dial the relay directly, in case the only connection to it is itself relayed.
      await components.connectionManager
        .openConnection(multiaddr(relayIn(address.toString())), options)
        .catch((cause: unknown) => {
          throw new RelayUnreachable(`cannot connect to the relay: ${describeError(cause)}`, { cause })
        })
      return await dialBy(address, options)
    }
    const dialListed = withHandoff(dialRelay, components.transportManager, secrets)
    const dial: Transport['dial'] = async (address, options) => {
      const { onDemand: isAgreed = false } = options as Pick<TransportDialOptions, 'onDemand'>
      return await (isAgreed || address.toString().startsWith('/p2p/') ? dialBy : dialListed)(address, options)
    }
    // The stock filters know neither WebSocket paths nor nanomsg.
    transport.listenFilter = (all) => all.filter((address) => isRelayed(address.toString()))
    transport.dialFilter = transport.listenFilter
    return Object.defineProperties(transport, { [serviceDependencies]: { value: [] }, dial: { value: dial } })
  }
}

/** Turns off the transport's own upkeep of reservations, which relay-reservations.ts does instead. */
function withoutUpkeep(components: Components): Components {
  const skip = { value: async (): Promise<void> => {} }
  return Object.create(components, {
    // It would tag the relay until the expiry, which throws when our clock is two hours ahead.
    peerStore: { value: { merge: skip.value, all: async () => [] } },
    // It would add a listener for each connection that arrives while the reservation is lost.
    transportManager: { value: Object.create(components.transportManager, { listen: skip }) as unknown },
  }) as Components
}

/** Hides relayed connections, because a reservation needs a direct one. */
function withDirectOnly<C extends { readonly connectionManager: Connections }>(components: C): C {
  const { connectionManager } = components
  return withConnections(components, (peer) =>
    connectionManager.getConnections(peer).filter(({ remoteAddr }) => !isRelayed(remoteAddr.toString())),
  )
}

/** Shows only the connections that may carry a relayed one. libp2p takes the first, so that is the best. */
function withCarriersOnly<C extends Pick<Components, 'peerId'> & { readonly connectionManager: Connections }>(
  components: C,
): C {
  return withConnections(components, (peer) => {
    const carriers = carriersTo(components.connectionManager, peer)
    const best = peer && bestOf(carriers, components.peerId)
    return best === undefined ? carriers : [...new Set([best, ...carriers])]
  })
}

function withConnections<C extends { readonly connectionManager: Connections }>(
  components: C,
  getConnections: (peer?: PeerId) => Connection[],
): C {
  const narrowed = Object.create(components.connectionManager, { getConnections: { value: getConnections } }) as unknown
  return Object.create(components, { connectionManager: { value: narrowed } }) as C
}
