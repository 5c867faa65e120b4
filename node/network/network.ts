import { randomBytes } from 'node:crypto'
import { EventEmitter, setMaxListeners } from 'node:events'
import type { Socket } from 'node:net'
import type { GossipSub } from '@libp2p/gossipsub'
import type { Connection, Libp2p, Listener } from '@libp2p/interface'
import { peerIdFromString } from '@libp2p/peer-id'
import { multiaddr } from '@multiformats/multiaddr'
import { setNewest } from '../async/bounded.ts'
import { bindMethods } from './bind-methods.ts'
import { BlockedPeers } from './connections/blocked-peers.ts'
import { outsideScopes } from '../scopes/cancel-scope.ts'
import { ConnectionEnds } from './connections/connection-ends.ts'
import { abortUnresponsive } from './connections/unresponsive-connections.ts'
import { Dialling } from './connections/dialling.ts'
import type { StartDial } from './connections/shared-dial.ts'
import { IdleConnections } from './connections/idle-connections.ts'
import type { DialBackClient } from './nat/dial-back.ts'
import { DirectUpgrade } from './nat/direct-upgrade.ts'
import { ExpiredSecretConnections } from './security/expired-secret-connections.ts'
import { forgetGonePeers } from './connections/peer-store-cleanup.ts'
import type { NetworkOptions } from './network-options.ts'
import {
  type Floods,
  MAX_CONNECTIONS,
  MAX_STREAMS_PER_PEER,
  OTHER_STREAMS,
  startNode,
  type Services,
  servicesOf,
  stopNode,
} from './libp2p-node.ts'
import { listenAt } from './nat/lazy-relay.ts'
import type { Liveness } from './connections/liveness.ts'
import { MeshSecrets } from './security/mesh-secrets.ts'
import type { PortMapper } from './nat/port-mapper.ts'
import { countCircuits } from './nat/relay-limits.ts'
import { Routes } from './routes/routes.ts'
import { StreamHandlers } from './stream-handlers.ts'
import {
  bestOf,
  DuplicateConnections,
  type RenewalOptions,
  renewConnections,
} from './connections/duplicate-connections.ts'
import { isRelayed, withPeer } from './connections/multiaddrs.ts'
import { listeningOf, nearbyAddresses, announcedAddresses } from './connections/announced-addresses.ts'
import { skipProtocolWrites } from './libp2p-internals/skip-protocol-writes.ts'
import { upgradeSocket } from './libp2p-internals/tcp-sockets.ts'
import { HANDOFF_ACCEPTED } from './handoff/handoff-request.ts'
import { stopAccepting } from './libp2p-internals/stop-accepting.ts'
import { listenAddresses } from './transports/direct-transports.ts'
import { isSp } from './transports/transport-addresses.ts'

const LOOPBACK = '/ip4/127.0.0.1/tcp/0'
const UNIX = '/unix/'

interface OpenConnection {
  readonly peer: string
  readonly address: string
  readonly direction: 'inbound' | 'outbound'
  /** Milliseconds since 1970. */
  readonly since: number
  readonly streams: number
}

const OF_HANDLERS = ['handle', 'expect'] as const
const OF_DIALLING = ['connect', 'reach', 'follow', 'hasRoute', 'isBusy', 'dialAgain', 'dialAnew'] as const

/** A libp2p node that calls and is called. */
export interface CallingNetwork
  extends Pick<StreamHandlers, (typeof OF_HANDLERS)[number]>, Pick<Dialling, (typeof OF_DIALLING)[number]> {
  readonly peerId: string
  addresses(): string[]
  readonly liveness: Liveness
  readonly ends: ConnectionEnds
  readonly duplicates: DuplicateConnections
  readonly idle: IdleConnections
  readonly routes: Routes
  /** The number of connections that this node relays for others. */
  circuits(): number
  readonly expiredSecrets: ExpiredSecretConnections
  /** Takes a reservation at a relay, whose address must end in its peer id. */
  listenAt(relay: string): Promise<void>
  /** Accepts relayed connections from now on, also without a reservation. */
  acceptRelayed(): Promise<void>
  /** Dials an address without knowing which member is there, and returns its peer id. */
  dialAddress(address: string, signal: AbortSignal): Promise<string>
  /** Like `dialAddress`, whose next call takes this connection. Later ones dial: a load balancer may choose anew. */
  dialAhead(address: string, signal: AbortSignal): Promise<string>
  isConnected(peer: string): boolean
  /** The connections that are open, the oldest first. */
  connections(): OpenConnection[]
  /** Aborts the connections to a peer and refuses new ones, in both directions, for some milliseconds. */
  drop(peer: string, reason: Error, ms: number): void
  /** Replaces the set of banned peers. Their connections are aborted, and new ones are refused. */
  ban(peers: ReadonlySet<string>): void
  /** Aborts the connections to a peer that neither answer a probe nor move any other data in time. */
  abortUnresponsive(peer: string, withinMs: number): Promise<void>
  /** Calls back when a peer's last connection closes. Returns a function that unsubscribes. */
  onDisconnect(listener: (peer: string) => void): () => void
  onConnect(listener: (peer: string) => void): () => void
  /** Calls back when a peer is disconnected for opening streams too fast. */
  onFlood(listener: (peer: string) => void): () => void
  stop(): Promise<void>
}

/** One actor's libp2p node, reduced to what the layers above use. */
export interface Network extends CallingNetwork {
  /** The external addresses that port mapping and dial-back have found. They change without an event. */
  foundAddresses(): string[]
  /** Addresses for processes on this machine. Announced ones may work only from outside. */
  nearby(): readonly string[]
  /** Frees one of the `listen` addresses, and listens on a free port instead. Connections stay open. */
  moveListener(address: string): Promise<void>
  addListener(address: string): Promise<void>
  /** Only roots gossip. */
  readonly gossip: GossipSub | undefined
  /**
   * Asks a relay whether it can dial this node.
   *
   * @param relay its address, ending in its peer id
   * @throws Error when the relay is unreachable or does not relay for members
   */
  isReachedBy(relay: string, signal: AbortSignal): Promise<boolean>
  /** Adds a connected peer to gossip. Peers that only exchange calls skip this cost. */
  introduce(peer: string): void
  /** Takes over a socket that the root accepted for this actor. The socket is closed if the handshake fails. */
  accept(socket: Socket): void
  /** Refuses new connections with the peers that pass a test, until the returned function is called. */
  refusePeers(isRefused: (peer: string) => boolean): () => void
  connectionsTo(peer: string): readonly Connection[]
  /** Calls back with each open connection, and with each new one until the returned function is called. */
  eachConnection(listener: (connection: Connection) => void): () => void
}

/** Starts a libp2p node for one actor. */
export async function startNetwork(given: NetworkOptions): Promise<Network> {
  const options = withSocketAnnounced(given)
  const blocked = new BlockedPeers()
  const floods = new EventEmitter<{ flood: [peer: string] }>()
  const secret = secretsOf(options)
  const start = async (listen: readonly string[]): Promise<Network> => {
    const services = await servicesOf(options)
    const node = await outsideScopes(
      async () => await startNode({ ...options, secret }, listen, blocked, floods, services),
    )
    const { gossip, introductions, parts, sockets } = node.services as unknown as Services
    const dialling = new Dialling(node, blocked, parts)
    const closing = new AbortController()
    setMaxListeners(0, closing.signal)
    if (options.relays === 'members') {
      const [{ serveObservedAddress }, { serveDialBack }] = await Promise.all([
        import('./nat/observed-ports.ts'),
        import('./nat/dial-back.ts'),
      ])
      await serveObservedAddress(node)
      await serveDialBack(node, parts, closing.signal)
    }
    const network = wrap(node, secret, blocked, floods, dialling, options)
    const direct = new DirectUpgrade(node, parts, dialling)
    if (gossip !== undefined) introductions?.follow(network.duplicates, gossip)
    const mapper = await startPortMapper(options, parts)
    let unmapping: Promise<void> | undefined
    const unmap = async (): Promise<void> => {
      unmapping ??= mapper?.close()
      await unmapping
    }
    // Announced addresses replace all others.
    const mapped = (): string[] =>
      mapper === undefined || options.announce?.length
        ? []
        : mapper.addresses.map((one) => `${one}/p2p/${network.peerId}`)
    let dialledBack: DialBackClient | undefined
    let hasMoved = false
    // After a move, the announced addresses lead to the port's next owner, and so must not hide the relayed ones.
    const relayed = (): string[] =>
      hasMoved
        ? listeningOf(parts)
            .filter(isRelayed)
            .map((one) => withPeer(one, network.peerId))
        : []
    const foundAddresses = (): string[] => [...mapped(), ...relayed(), ...(dialledBack?.found ?? [])]
    return {
      ...network,
      addresses: () => announcedAddresses(node, parts.addressManager, foundAddresses()),
      foundAddresses,
      nearby: () => nearbyAddresses(node, parts),
      moveListener: async (address) => {
        // At the stop, it would remove the mapping of the port's next owner.
        await unmap()
        await moveListener(parts, address)
        hasMoved = true
      },
      addListener: async (address) => await parts.transportManager.listen([multiaddr(address)]),
      stop: async () => {
        direct.close()
        closing.abort(new Error('the actor is stopping'))
        await Promise.all([unmap(), network.stop()])
      },
      gossip,
      refusePeers: (isRefused) => blocked.refuse(isRefused),
      connectionsTo: (peer) => node.getConnections(peerIdFromString(peer)),
      eachConnection: (listener) => {
        const onOpen = ({ detail }: CustomEvent<Connection>): void => listener(detail)
        for (const connection of node.getConnections()) listener(connection)
        node.addEventListener('connection:open', onOpen)
        return () => node.removeEventListener('connection:open', onOpen)
      },
      accept: (socket) =>
        void outsideScopes(
          async () => await upgradeSocket(sockets, socket, Uint8Array.of(HANDOFF_ACCEPTED), closing.signal),
        ).catch(() => socket.destroy()),
      isReachedBy: async (relay, signal) =>
        await outsideScopes(async () => {
          const { DialBackClient } = await import('./nat/dial-back.ts')
          dialledBack ??= new DialBackClient(node, parts)
          return await dialledBack.by(await node.dial(multiaddr(relay), { signal }), signal)
        }),
      introduce: (peer) => {
        const all = node.getConnections(peerIdFromString(peer))
        const best = bestOf(all, node.peerId)
        // Gossipsub uses the first connection that it is given.
        for (const connection of best === undefined ? [] : new Set([best, ...all]))
          outsideScopes(() => introductions?.introduce(connection))
      },
    }
  }
  const { listen = localAddresses() } = options
  if (listen !== 'near') return await start(listen)
  if (process.platform !== 'linux') return await start([LOOPBACK])
  try {
    return await start([abstractSocket()])
  } catch {
    // A sandbox may forbid abstract sockets.
    return await start([LOOPBACK])
  }
}

/** Starts a dial-only libp2p node, without listeners or gossip, for a process that is not an actor. */
export async function startCallingNetwork(
  options: Pick<NetworkOptions, 'identity' | 'secret'>,
): Promise<CallingNetwork> {
  const blocked = new BlockedPeers()
  const floods = new EventEmitter<{ flood: [peer: string] }>()
  const secret = secretsOf(options)
  const node = await outsideScopes(async () => await startNode({ ...options, secret }, [], blocked, floods, {}))
  const { parts } = node.services as unknown as Pick<Services, 'parts'>
  return wrap(node, secret, blocked, floods, new Dialling(node, blocked, parts), {})
}

async function moveListener({ transportManager }: Services['parts'], address: string): Promise<void> {
  const free = address.startsWith(UNIX) ? LOOPBACK : address.replace(/\/tcp\/\d+/, '/tcp/0')
  const listenersAt = (at: string): Listener[] =>
    transportManager.getListeners().filter((listener) => listenAddresses.get(listener)?.equals(multiaddr(at)))
  // The new one comes first, because peers abort their connections to an IP address that an actor no longer lists.
  if (listenersAt(free).length === 0) await transportManager.listen([multiaddr(free)])
  for (const listener of listenersAt(address)) stopAccepting(listener)
}

async function startPortMapper(
  { portMapping = false, announce = [] }: NetworkOptions,
  parts: Services['parts'],
): Promise<PortMapper | undefined> {
  if (portMapping === false) return undefined
  const { PortMapper } = await import('./nat/port-mapper.ts')
  return outsideScopes(() => new PortMapper({ routers: portMapping, listening: () => listeningOf(parts), announce }))
}

function secretsOf({ secret }: Pick<NetworkOptions, 'secret'>): MeshSecrets {
  return secret instanceof MeshSecrets ? secret : new MeshSecrets(secret)
}

function wrap(
  node: Libp2p,
  secrets: MeshSecrets,
  blocked: BlockedPeers,
  floods: Floods,
  dialling: Dialling,
  renewal: RenewalOptions,
): CallingNetwork {
  const listen = (event: 'peer:connect' | 'peer:disconnect') => (listener: (peer: string) => void) => {
    const onEvent = (peer: CustomEvent<{ toString(): string }>): void => listener(peer.detail.toString())
    node.addEventListener(event, onEvent)
    return () => node.removeEventListener(event, onEvent)
  }
  const handlers = new StreamHandlers(
    async (protocol, handler) =>
      await node.handle(
        protocol,
        (stream, connection) => {
          const peer = connection.remotePeer.toString()
          // A connection may have passed the gater just before its peer was blocked.
          if (blocked.has(peer)) connection.abort(new Error('the peer was dropped'))
          else handler(stream, peer, connection)
        },
        { maxInboundStreams: MAX_STREAMS_PER_PEER + OTHER_STREAMS, maxOutboundStreams: MAX_STREAMS_PER_PEER },
      ),
  )
  const { parts, monitor } = node.services as unknown as Services
  // First, so that other listeners see which connections are on-demand.
  const routes = new Routes(node, dialling, parts, handlers)
  const former = new ExpiredSecretConnections(node, secrets)
  skipProtocolWrites(node.peerStore)
  const duplicates = new DuplicateConnections(node)
  const idle = new IdleConnections(node, dialling, parts.connectionsByPeer)
  monitor.dialAgain = async (silent, ms, signal) => await dialling.dialAgain(silent, ms, { signal })
  monitor.bypass = async (...silent) => await routes.bypass(...silent)
  renewConnections(
    node,
    async (worn) => await duplicates.replace(worn, async () => await dialling.dialAgain(worn)),
    renewal,
  )
  forgetGonePeers(node)
  /** By address: a connection that was dialled ahead, or whose caller has run out of time. */
  const untaken = new Map<string, Connection>()
  const dial = async (address: string, signal: AbortSignal): Promise<string> => {
    const start: StartDial = async (options) => {
      const connection = await node.dial(multiaddr(address), options)
      setNewest(untaken, address, connection, MAX_CONNECTIONS)
      return connection
    }
    const ready = untaken.get(address)
    if (ready?.status === 'open') return ready.remotePeer.toString()
    return (await outsideScopes(() => dialling.dialOf(address, start)).join(signal)).remotePeer.toString()
  }
  return {
    peerId: node.peerId.toString(),
    addresses: () => announcedAddresses(node, parts.addressManager),
    ...bindMethods(handlers, OF_HANDLERS),
    ...bindMethods(dialling, OF_DIALLING),
    liveness: dialling.liveness,
    ends: new ConnectionEnds(node),
    duplicates,
    idle,
    routes,
    circuits: () => countCircuits(parts),
    expiredSecrets: former,
    listenAt: async (relay) =>
      await outsideScopes(async () => {
        // Dial directly first: a relay refuses reservations over a relayed connection.
        await node.dial(multiaddr(relay))
        await listenAt(parts, relay)
      }),
    acceptRelayed: async () => await parts.loadRelay?.(),
    connections: () =>
      node.getConnections().map(({ remotePeer, remoteAddr, direction, timeline, streams }) => ({
        peer: remotePeer.toString(),
        address: remoteAddr.toString(),
        direction,
        since: timeline.open,
        streams: streams.length,
      })),
    dialAddress: async (address, signal) => await dial(address, signal).finally(() => untaken.delete(address)),
    dialAhead: dial,
    isConnected: (peer) => node.getConnections(peerIdFromString(peer)).length > 0,
    drop: (peer, reason, ms) => {
      blocked.block(peer, ms)
      for (const connection of node.getConnections(peerIdFromString(peer))) connection.abort(reason)
    },
    ban: (peers) => {
      blocked.ban(peers)
      for (const connection of node.getConnections())
        if (peers.has(connection.remotePeer.toString())) connection.abort(new Error('the peer was banned'))
    },
    abortUnresponsive: async (peer, withinMs) =>
      await outsideScopes(async () => await abortUnresponsive(node.getConnections(peerIdFromString(peer)), withinMs)),
    onDisconnect: listen('peer:disconnect'),
    onConnect: listen('peer:connect'),
    onFlood: (listener) => {
      floods.on('flood', listener)
      return () => floods.off('flood', listener)
    },
    stop: async () => {
      former.close()
      duplicates.close()
      idle.close()
      routes.close()
      dialling.close()
      await stopNode(node)
    },
  }
}

/**
 * The default listen addresses: a free loopback port and, on Linux, an abstract unix socket. The socket makes local
 * calls about 1.2 times faster, leaves no file after a kill, and requires the mesh secret like the port.
 */
function localAddresses(): string[] {
  return process.platform === 'linux' ? [LOOPBACK, abstractSocket()] : [LOOPBACK]
}

/** Adds a unix socket for local peers, because announced addresses may work only from outside. */
function withSocketAnnounced(options: NetworkOptions): NetworkOptions {
  const { announce = [], listen = localAddresses() } = options
  if (announce.length === 0 || listen === 'near' || process.platform !== 'linux') return options
  const socket = listen.find((address) => address.startsWith(UNIX) && !isSp(address)) ?? abstractSocket()
  return { ...options, listen: [...new Set([...listen, socket])], announce: [...announce, socket] }
}

function abstractSocket(): string {
  return `${UNIX}${encodeURIComponent(`\0greenroom-${randomBytes(16).toString('hex')}`)}`
}
