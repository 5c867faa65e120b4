import type { GossipSub } from '@libp2p/gossipsub'
import type { Connection, Libp2pEvents, PeerId, TypedEventTarget } from '@libp2p/interface'
import { type GossipStreams, outboundStreamsOf } from '../libp2p-internals/gossip-streams.ts'
import type { DuplicateConnections } from './duplicate-connections.ts'

/** A service's callbacks in libp2p's registrar. */
interface Topology {
  readonly notifyOnLimitedConnection?: boolean
  onConnect?(peer: PeerId, connection: Connection): unknown
  onDisconnect?(peer: PeerId): unknown
}

export interface GossipPeersComponents {
  readonly registrar: { getTopologies(protocol: string): Topology[] }
  readonly connectionManager: { getConnections(peer: PeerId): Connection[] }
  readonly events: TypedEventTarget<Libp2pEvents>
}

/** Milliseconds before gossip reconnects over a remaining connection. Both sides must have disconnected first. */
export const GOSSIP_RECONNECT_MS = 250

/**
 * Notifies gossipsub of its peers.
 *
 * libp2p does this only after running identify. That costs a starting actor two streams, a signature and 10 ms of CPU,
 * to learn protocols that every mesh peer supports.
 */
export class GossipPeers {
  readonly #topologies: () => Set<Topology>
  readonly #introduced = new WeakSet<Connection>()
  readonly #protocols: readonly string[]
  readonly #connectionsOf: (peer: PeerId) => Connection[]

  /** @param protocols gossipsub's protocol ids */
  constructor({ registrar, events, connectionManager }: GossipPeersComponents, protocols: readonly string[]) {
    this.#protocols = protocols
    this.#connectionsOf = (peer) => connectionManager.getConnections(peer).filter(({ status }) => status === 'open')
    this.#topologies = () => new Set(protocols.flatMap((protocol) => registrar.getTopologies(protocol)))
    // libp2p reports disconnections only for identified peers.
    events.addEventListener('peer:disconnect', ({ detail }) => {
      for (const topology of this.#topologies()) topology.onDisconnect?.(detail)
    })
    events.addEventListener('connection:close', ({ detail: closed }) => {
      if (this.#introduced.has(closed)) this.#failOver(closed.remotePeer)
    })
  }

  /** Gossipsub sticks to a peer's first connection, and does not fail over to another by itself. */
  #failOver(peer: PeerId): void {
    const left = this.#connectionsOf(peer)
    // A stream that gossip is leaving stays open until the peer closes its side too.
    const gossips = ({ streams }: Connection): boolean =>
      streams.some(
        ({ direction, protocol, writeStatus }) =>
          direction === 'outbound' && writeStatus === 'writable' && this.#protocols.includes(protocol),
      )
    if (left.length === 0 || left.some(gossips)) return
    // A peer whose stream is still open would miss the disconnection and never resend its subscriptions.
    const isReceiving = ({ streams }: Connection): boolean =>
      streams.some(
        ({ direction, protocol, remoteWriteStatus }) =>
          direction === 'inbound' && remoteWriteStatus === 'writable' && this.#protocols.includes(protocol),
      )
    if (!left.some(isReceiving)) for (const topology of this.#topologies()) topology.onDisconnect?.(peer)
    const reconnect = (): void => {
      const [first] = this.#connectionsOf(peer)
      if (first === undefined) return
      this.#introduced.delete(first)
      this.introduce(first)
    }
    setTimeout(reconnect, GOSSIP_RECONNECT_MS).unref()
  }

  /** Moves gossip off a duplicate connection while that is still open, so neither side sees a disconnection. */
  follow(duplicates: DuplicateConnections, gossip: GossipSub): void {
    const streams = outboundStreamsOf(gossip)
    if (streams !== undefined) duplicates.moveBy(this.#protocols, (to) => this.#migrate(streams, to))
  }

  #migrate(streamsOutbound: GossipStreams, to: Connection): void {
    const id = to.remotePeer.toString()
    const former = streamsOutbound.get(id)
    if (former === undefined) return
    const newStream: Connection['newStream'] = async (...given) => {
      try {
        const next = await to.newStream(...given)
        // Close only now: the old connection ends with its last stream, and gossip needs one of the two.
        void former.close()
        return next
      } catch (error) {
        if (former.rawStream.writeStatus === 'writable') streamsOutbound.set(id, former)
        throw error
      }
    }
    // Gossipsub opens a stream only if it has none. The peer closes the old one when the new one arrives.
    streamsOutbound.delete(id)
    this.#introduced.add(to)
    this.#notifyConnect(Object.create(to, { newStream: { value: newStream } }) as Connection)
  }

  introduce(connection: Connection): void {
    if (this.#introduced.has(connection)) return
    this.#introduced.add(connection)
    this.#notifyConnect(connection)
  }

  #notifyConnect(connection: Connection): void {
    for (const topology of this.#topologies())
      if (connection.limits === undefined || topology.notifyOnLimitedConnection === true)
        topology.onConnect?.(connection.remotePeer, connection)
  }
}
