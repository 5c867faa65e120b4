import { randomBytes } from 'node:crypto'
import { EventEmitter } from 'node:events'
import type { GossipSub } from '@libp2p/gossipsub'
import type { Connection, Libp2p } from '@libp2p/interface'
import { peerIdFromString } from '@libp2p/peer-id'
import { multiaddr } from '@multiformats/multiaddr'
import { BarredPeers } from './connections/blocked-peers.ts'
import { outsideScopes } from '../scopes/cancel-scope.ts'
import { ConnectionEnds } from './connections/connection-ends.ts'
import { abortDeaf } from './connections/unresponsive-connections.ts'
import { type AddressBook, Dialling, type Patience } from './connections/dialling.ts'
import type { DialledBack } from './nat/dial-back.ts'
import { DirectWays } from './nat/direct-upgrade.ts'
import { FormerConnections } from './security/expired-secret-connections.ts'
import { forgetGonePeers } from './connections/peer-store-cleanup.ts'
import type { HostOptions } from './host-options.ts'
import { type Floods, MAX_STREAMS_PER_PEER, OTHER_STREAMS, startNode } from './libp2p-node.ts'
import { listenAt } from './nat/listen-at-relay.ts'
import type { Liveness } from './connections/liveness.ts'
import { MeshSecrets } from './security/mesh-secrets.ts'
import { type Services, servicesOf } from './node-services.ts'
import type { PortMapper } from './nat/port-mapper.ts'
import { stopNode } from './stop-node.ts'
import { type StreamHandler, StreamHandlers } from './stream-handlers.ts'
import { bestOf, SurplusConnections } from './connections/duplicate-connections.ts'
import { nearbyAddresses, toldAddresses } from './connections/announced-addresses.ts'
import { leaveUnnoted } from './libp2p-internals/unnoted-protocols.ts'

const LOOPBACK = '/ip4/127.0.0.1/tcp/0'
const UNIX = '/unix/'
/** Milliseconds for which nearby addresses are not looked up anew: the system takes its time, and many actors may start at once. */
export const NEARBY_MS = 1_000

/** A connection that is open. */
interface OpenConnection {
  readonly peer: string
  readonly address: string
  readonly direction: 'inbound' | 'outbound'
  /** Milliseconds since 1970. */
  readonly since: number
  readonly streams: number
}

/** A libp2p node that calls and is called. */
export interface CallingHost {
  readonly peerId: string
  addresses(): string[]
  /** Takes inbound streams of a protocol. A handler must attach its listeners before it awaits anything. */
  handle(protocol: string, handler: StreamHandler): Promise<void>
  /** Accepts streams of a protocol before there is a handler: the first {@link MAX_STREAMS_EXPECTED} wait for it. */
  expect(protocol: string): Promise<void>
  /** The live connection to a peer, else a dial of exactly these addresses. */
  connect(peer: string, addresses: readonly string[], signal?: AbortSignal): Promise<Connection>
  /** The live connection to a peer, else a dial of its latest addresses, and then of these. */
  reach(peer: string, addresses: readonly string[], signal?: AbortSignal): Promise<Connection>
  /** Takes the latest addresses of peers from there, and how long those are dialled that are called dead. */
  follow(book: AddressBook, patience: Patience): void
  readonly liveness: Liveness
  /** Whether there is a connection to a peer, or one that only waits for the peer's handshake. */
  hasRoute(peer: string): boolean
  /** Where its connections begin and end. */
  readonly ends: ConnectionEnds
  /** Leaves one to each peer. */
  readonly surplus: SurplusConnections
  /** Ends those of who knows only a secret of before. */
  readonly former: FormerConnections
  /** Listens at a relay as well. @param relay an address of it that ends in its peer id */
  listenAt(relay: string): Promise<void>
  /** Dials whoever is at an address, which knows a secret of the mesh; gives its peer id. */
  meet(address: string, signal: AbortSignal): Promise<string>
  isConnected(peer: string): boolean
  /** The connections that are open, the oldest first. */
  connections(): OpenConnection[]
  /** Aborts the connections to a peer and refuses new ones, in both directions, for some milliseconds. */
  drop(peer: string, reason: Error, ms: number): void
  /** Aborts the connections to these peers and refuses others of them, in place of those that were banned before. */
  ban(peers: ReadonlySet<string>): void
  /** Aborts the connections to a peer over which nothing comes back within some milliseconds. */
  abortDeaf(peer: string, withinMs: number): Promise<void>
  /** Called when the last connection to a peer is gone; the returned function unlinks. */
  onDisconnect(listener: (peer: string) => void): () => void
  onConnect(listener: (peer: string) => void): () => void
  /** Hears of each peer that was cut off because it opened streams faster than an actor does. */
  onFlood(listener: (peer: string) => void): () => void
  stop(): Promise<void>
}

/** One actor's libp2p node, reduced to what the layers above use. */
export interface Host extends CallingHost {
  /**
   * Where processes of this machine reach it, {@link NEARBY_MS} ago at most, whatever others are told: what is announced may
   * lead here from outside alone.
   */
  nearby(): readonly string[]
  /** Of a root. */
  readonly gossip: GossipSub | undefined
  /**
   * Whether a relay can connect to it. @param relay an address of it that ends in its peer id
   *
   * @throws Error when it cannot be reached, or relays for no members
   */
  isReachedBy(relay: string, signal: AbortSignal): Promise<boolean>
  /** Lets gossip know of a connected peer: those that are merely called are spared the exchange. */
  introduce(peer: string): void
}

/** Starts a libp2p node for one actor. */
export async function startHost(given: HostOptions): Promise<Host> {
  const options = withSocketAnnounced(given)
  const barred = new BarredPeers()
  const floods = new EventEmitter<{ flood: [peer: string] }>()
  const secret = secretsOf(options)
  const start = async (listen: readonly string[]): Promise<Host> => {
    const services = await servicesOf(options)
    const node = await outsideScopes(
      async () => await startNode({ ...options, secret }, listen, barred, floods, services),
    )
    const { gossip, introductions, parts } = node.services as unknown as Services
    const dialling = new Dialling(node, barred, parts)
    const direct = new DirectWays(node, parts, dialling)
    const closing = new AbortController()
    if (options.relays === 'members') {
      const [{ tellSeen }, { dialBack }] = await Promise.all([
        import('./nat/observed-ports.ts'),
        import('./nat/dial-back.ts'),
      ])
      await tellSeen(node)
      await dialBack(node, parts, closing.signal)
    }
    const host = wrap(node, secret, barred, floods, dialling)
    if (gossip !== undefined) introductions?.follow(host.surplus, gossip)
    const mapper = await startPortMapper(options, parts)
    // Announced addresses replace all others.
    const mapped = (): string[] =>
      mapper === undefined || options.announce?.length ? [] : mapper.addresses.map((one) => `${one}/p2p/${host.peerId}`)
    let dialledBack: DialledBack | undefined
    let near: { readonly addresses: readonly string[]; readonly until: number } = { addresses: [], until: 0 }
    return {
      ...host,
      addresses: () => toldAddresses(node, parts.addressManager, [...mapped(), ...(dialledBack?.found ?? [])]),
      nearby: () => {
        const now = performance.now()
        if (now >= near.until) near = { addresses: nearbyAddresses(node, parts), until: now + NEARBY_MS }
        return near.addresses
      },
      stop: async () => {
        direct.close()
        closing.abort(new Error('the actor ends'))
        await Promise.all([mapper?.close(), host.stop()])
      },
      gossip,
      isReachedBy: async (relay, signal) =>
        await outsideScopes(async () => {
          const { DialledBack } = await import('./nat/dial-back.ts')
          dialledBack ??= new DialledBack(node, parts)
          return await dialledBack.by(await node.dial(multiaddr(relay), { signal }), signal)
        }),
      introduce: (peer) => {
        const all = node.getConnections(peerIdFromString(peer))
        const best = bestOf(all, node.peerId)
        // gossip keeps to the first one that it hears of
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
    // A sandbox that forbids such sockets.
    return await start([LOOPBACK])
  }
}

/**
 * Starts a libp2p node for a process that is no actor: it listens nowhere and gossips with nobody, it dials those that it asks.
 */
export async function startCallingHost(options: Pick<HostOptions, 'identity' | 'secret'>): Promise<CallingHost> {
  const barred = new BarredPeers()
  const floods = new EventEmitter<{ flood: [peer: string] }>()
  const secret = secretsOf(options)
  const node = await outsideScopes(async () => await startNode({ ...options, secret }, [], barred, floods, {}))
  const { parts } = node.services as unknown as Pick<Services, 'parts'>
  return wrap(node, secret, barred, floods, new Dialling(node, barred, parts))
}

async function startPortMapper(
  { portMapping = false, announce = [] }: HostOptions,
  { transportManager }: Services['parts'],
): Promise<PortMapper | undefined> {
  if (portMapping === false) return undefined
  const { PortMapper } = await import('./nat/port-mapper.ts')
  const listening = (): string[] => transportManager.getListeners().flatMap((one) => one.getAddrs().map(String))
  return outsideScopes(() => new PortMapper({ routers: portMapping, listening, announce }))
}

function secretsOf({ secret }: Pick<HostOptions, 'secret'>): MeshSecrets {
  return secret instanceof MeshSecrets ? secret : new MeshSecrets(secret)
}

function wrap(
  node: Libp2p,
  secrets: MeshSecrets,
  barred: BarredPeers,
  floods: Floods,
  dialling: Dialling,
): CallingHost {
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
          // A connection that was being made while its peer was dropped has passed the gate before that.
          if (barred.has(peer)) connection.abort(new Error('the peer was dropped'))
          else handler(stream, peer)
        },
        { maxInboundStreams: MAX_STREAMS_PER_PEER + OTHER_STREAMS, maxOutboundStreams: MAX_STREAMS_PER_PEER },
      ),
  )
  const { parts } = node.services as unknown as Pick<Services, 'parts'>
  const former = new FormerConnections(node, secrets)
  leaveUnnoted(node.peerStore)
  const surplus = new SurplusConnections(node)
  forgetGonePeers(node)
  return {
    peerId: node.peerId.toString(),
    addresses: () => toldAddresses(node, parts.addressManager),
    handle: async (protocol, handler) => await handlers.handle(protocol, handler),
    expect: async (protocol) => await handlers.expect(protocol),
    connect: async (peer, addresses, signal) => await dialling.connect(peer, addresses, signal),
    reach: async (peer, addresses, signal) => await dialling.reach(peer, addresses, signal),
    follow: (book, patience) => dialling.follow(book, patience),
    liveness: dialling.liveness,
    hasRoute: (peer) => dialling.hasRoute(peer),
    ends: new ConnectionEnds(node),
    surplus,
    former,
    listenAt: async (relay) =>
      await outsideScopes(async () => {
        // it gives no place to who comes by another relay
        await node.dial(multiaddr(relay))
        await listenAt(parts, relay)
      }),
    connections: () =>
      node.getConnections().map(({ remotePeer, remoteAddr, direction, timeline, streams }) => ({
        peer: remotePeer.toString(),
        address: remoteAddr.toString(),
        direction,
        since: timeline.open,
        streams: streams.length,
      })),
    meet: async (address, signal) => {
      const connection = await outsideScopes(async () => await node.dial(multiaddr(address), { signal }))
      return connection.remotePeer.toString()
    },
    isConnected: (peer) => node.getConnections(peerIdFromString(peer)).length > 0,
    drop: (peer, reason, ms) => {
      barred.bar(peer, ms)
      for (const connection of node.getConnections(peerIdFromString(peer))) connection.abort(reason)
    },
    ban: (peers) => {
      barred.ban(peers)
      for (const connection of node.getConnections())
        if (peers.has(connection.remotePeer.toString())) connection.abort(new Error('the peer was banned'))
    },
    abortDeaf: async (peer, withinMs) =>
      await outsideScopes(async () => await abortDeaf(node.getConnections(peerIdFromString(peer)), withinMs)),
    onDisconnect: listen('peer:disconnect'),
    onConnect: listen('peer:connect'),
    onFlood: (listener) => {
      floods.on('flood', listener)
      return () => floods.off('flood', listener)
    },
    stop: async () => {
      former.close()
      surplus.close()
      dialling.close()
      await stopNode(node)
    },
  }
}

/**
 * Where an actor listens unless told otherwise: a free port of the loopback interface and, on Linux, an abstract unix
 * socket. Calls between processes of one machine are some 1.2 times faster over it; it has no file that a killed
 * process could leave behind, and the mesh secret guards it as it guards the port.
 */
function localAddresses(): string[] {
  return process.platform === 'linux' ? [LOOPBACK, abstractSocket()] : [LOOPBACK]
}

/** A socket of this machine leads to a root here, while what it announces may do so from outside alone; others pass over it. */
function withSocketAnnounced(options: HostOptions): HostOptions {
  const { announce = [], listen = localAddresses() } = options
  if (announce.length === 0 || listen === 'near' || process.platform !== 'linux') return options
  const socket = listen.find((address) => address.startsWith(UNIX)) ?? abstractSocket()
  return { ...options, listen: [...new Set([...listen, socket])], announce: [...announce, socket] }
}

function abstractSocket(): string {
  return `${UNIX}${encodeURIComponent(`\0greenroom-${randomBytes(16).toString('hex')}`)}`
}
