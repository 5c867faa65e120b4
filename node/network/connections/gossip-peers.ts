import type { GossipSub } from '@libp2p/gossipsub'
import type { Connection, PeerId } from '@libp2p/interface'
import { type GossipStreams, outboundStreamsOf } from '../libp2p-internals/gossip-streams.ts'
import type { SurplusConnections } from './duplicate-connections.ts'

/** Of libp2p's registrar, what a service is given. */
interface Topology {
  readonly notifyOnLimitedConnection?: boolean
  onConnect?(peer: PeerId, connection: Connection): unknown
  onDisconnect?(peer: PeerId): unknown
}

interface Events {
  addEventListener(type: 'peer:disconnect', listener: (event: CustomEvent<PeerId>) => void): void
  addEventListener(type: 'connection:close', listener: (event: CustomEvent<Connection>) => void): void
}

export interface IntroductionComponents {
  readonly registrar: { getTopologies(protocol: string): Topology[] }
  readonly connectionManager: { getConnections(peer: PeerId): Connection[] }
  readonly events: Events
}

/** Milliseconds after which gossip meets a peer anew that is left with another connection: both ends have to part before. */
export const MEET_AGAIN_MS = 250

/**
 * Tells gossip who its neighbours are.
 *
 * Libp2p does so once a peer has been identified, which takes two streams, a signature and ten milliseconds of processor
 * time of an actor that starts, to learn protocols that every peer of a mesh speaks.
 */
export class Introductions {
  readonly #topologies: () => Set<Topology>
  readonly #introduced = new WeakSet<Connection>()
  readonly #protocols: readonly string[]
  readonly #connectionsOf: (peer: PeerId) => Connection[]

  /** @param protocols those of gossip */
  constructor({ registrar, events, connectionManager }: IntroductionComponents, protocols: readonly string[]) {
    this.#protocols = protocols
    this.#connectionsOf = (peer) => connectionManager.getConnections(peer).filter(({ status }) => status === 'open')
    this.#topologies = () => new Set(protocols.flatMap((protocol) => registrar.getTopologies(protocol)))
    // Libp2p tells of the end of peers that it knows the protocols of.
    events.addEventListener('peer:disconnect', ({ detail }) => {
      for (const topology of this.#topologies()) topology.onDisconnect?.(detail)
    })
    events.addEventListener('connection:close', ({ detail: closed }) => {
      if (this.#introduced.has(closed)) this.#goOn(closed.remotePeer)
    })
  }

  /** Gossip keeps to the connection on which it met a peer, and does not notice that another one is left. */
  #goOn(peer: PeerId): void {
    const left = this.#connectionsOf(peer)
    // one that it was about to leave is open until the peer ends its side as well
    const gossips = ({ streams }: Connection): boolean =>
      streams.some(
        ({ direction, protocol, writeStatus }) =>
          direction === 'outbound' && writeStatus === 'writable' && this.#protocols.includes(protocol),
      )
    if (left.length === 0 || left.some(gossips)) return
    // who is still heard would not notice that this end has parted, and never say again what it subscribes to
    const isHeard = ({ streams }: Connection): boolean =>
      streams.some(
        ({ direction, protocol, remoteWriteStatus }) =>
          direction === 'inbound' && remoteWriteStatus === 'writable' && this.#protocols.includes(protocol),
      )
    if (!left.some(isHeard)) for (const topology of this.#topologies()) topology.onDisconnect?.(peer)
    const meetAgain = (): void => {
      const [first] = this.#connectionsOf(peer)
      if (first === undefined) return
      this.#introduced.delete(first)
      this.introduce(first)
    }
    setTimeout(meetAgain, MEET_AGAIN_MS).unref()
  }

  /** Lets gossip leave a surplus connection while that is open: neither end has to part. */
  follow(surplus: SurplusConnections, gossip: GossipSub): void {
    const streams = outboundStreamsOf(gossip)
    if (streams !== undefined) surplus.moveBy(this.#protocols, (to) => this.#goOver(streams, to))
  }

  #goOver(streamsOutbound: GossipStreams, to: Connection): void {
    const id = to.remotePeer.toString()
    const former = streamsOutbound.get(id)
    if (former === undefined) return
    const newStream: Connection['newStream'] = async (...given) => {
      try {
        const next = await to.newStream(...given)
        // not sooner: the former connection ends with its last stream, and gossip that is on neither would part from the peer
        void former.close()
        return next
      } catch (error) {
        if (former.rawStream.writeStatus === 'writable') streamsOutbound.set(id, former)
        throw error
      }
    }
    // it opens none where it knows of one; the peer ends its side of this one when it gets the next
    streamsOutbound.delete(id)
    this.#introduced.add(to)
    this.#present(Object.create(to, { newStream: { value: newStream } }) as Connection)
  }

  introduce(connection: Connection): void {
    if (this.#introduced.has(connection)) return
    this.#introduced.add(connection)
    this.#present(connection)
  }

  #present(connection: Connection): void {
    for (const topology of this.#topologies())
      if (connection.limits === undefined || topology.notifyOnLimitedConnection === true)
        topology.onConnect?.(connection.remotePeer, connection)
  }
}
