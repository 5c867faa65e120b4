import type { EventEmitter } from 'node:events'
import type { Connection, Libp2p } from '@libp2p/interface'
import { noise } from '@libp2p/noise'
import { yamux, type YamuxMuxerInit } from '@libp2p/yamux'
import { createLibp2p, type Libp2pOptions } from 'libp2p'
import { GreenroomError } from '../errors/errors.ts'
import type { BlockedPeers } from './connections/blocked-peers.ts'
import { ConnectionMonitor, type MonitorComponents } from './connections/connection-monitor.ts'
import { ACCEPTED_DIAL_MS, DIAL_TIMEOUT_MS, type Libp2pComponents } from './connections/dialling.ts'
import { joinEncrypter } from './security/join-endpoint.ts'
import { readEnvSwitch } from '../input/environment.ts'
import { lazyRelay, relayTransport } from './nat/lazy-relay.ts'
import type { ServerComponents } from './nat/circuit-relay.ts'
import { relayingForAll } from './nat/lazy-relay-server.ts'
import { muxerOf } from './libp2p-internals/connection-fields.ts'
import { fastEncrypter, fastMuxer } from './libp2p-internals/fast-path/fast-path.ts'
import type { NetworkOptions } from './network-options.ts'
import {
  MAX_HANDSHAKE_MS,
  MAX_INBOUND_HANDSHAKES,
  timeInboundHandshakes,
} from './libp2p-internals/inbound-handshakes.ts'
import type { MeshSecrets } from './security/mesh-secrets.ts'
import { dropLateFrames } from './libp2p-internals/late-frames.ts'
import { guardOpens } from './libp2p-internals/open-guard.ts'
import { localInterfaces } from './connections/local-interfaces.ts'
import { isOfThisMachine, isRelayed, relayedBy } from './connections/multiaddrs.ts'
import { NOISE_PROTOCOL, secretNoise } from './security/secret-noise.ts'
import { allowOpeningAhead, assumeEncrypter, checkAnswer } from './libp2p-internals/select-ahead.ts'
import { libp2pLogger } from './libp2p-logger.ts'
import type { GossipSub } from '@libp2p/gossipsub'
import type { GossipPeers } from './connections/gossip-peers.ts'
import { stopConnectionPruner } from './libp2p-internals/connection-pruner.ts'
import { clearLeftoverTimers } from './libp2p-internals/leftover-timers.ts'
import type { SocketComponents } from './libp2p-internals/tcp-sockets.ts'
import { directTransports } from './transports/direct-transports.ts'

/** libp2p streams for each protocol, connection and direction. A streaming argument takes one. @limit Connections */
export const MAX_STREAMS_PER_PEER = 2_048
/** Extra streams per connection, for other protocols (lanes, gossip, identify) and streams that are closing. */
export const OTHER_STREAMS = 256
/** Connections of one actor. Beyond that, libp2p closes some. @limit Internal */
export const MAX_CONNECTIONS = 4_096
/** Connections to one peer. One more closes the one with the fewest streams. @limit Internal */
// Simultaneous dials need two, and reconnects after unnoticed failures need more.
export const MAX_CONNECTIONS_PER_PEER = 8
/** Bytes in the window of a yamux stream. The streams of calls have their own windows instead. @limit Internal */
// It must fit the read buffer, whose overflow resets a paused stream.
export const MAX_STREAM_WINDOW = 16 * 1024 * 1024
const MAX_READ_BUFFER = 2 * MAX_STREAM_WINDOW
const DAY_MS = 24 * 60 * 60 * 1_000

export const MUXER_OPTIONS: YamuxMuxerInit = {
  // The outbound limit is lower, because exceeding it throws, while the inbound limit resets silently.
  maxInboundStreams: MAX_STREAMS_PER_PEER + 2 * OTHER_STREAMS,
  maxOutboundStreams: MAX_STREAMS_PER_PEER + OTHER_STREAMS,
  // Streams that come before this side has finished its handshake; one more ends the connection.
  maxEarlyStreams: OTHER_STREAMS,
  streamOptions: {
    maxStreamWindowSize: MAX_STREAM_WINDOW,
    maxReadBufferLength: MAX_READ_BUFFER,
    inactivityTimeout: DAY_MS,
  },
}

/** Reports peers that open streams too fast. */
export type Floods = EventEmitter<{ flood: [peer: string] }>

interface NodeOptions extends NetworkOptions {
  readonly secret: MeshSecrets
  /**
   * Turns off libp2p's limit on open connections, for a caller that has its own. libp2p counts them twice for each new
   * one, in quadratic time: with 4,000 open, that takes over 20 ms.
   */
  readonly hasOwnLimit?: boolean
  /** Keeps libp2p's 10 s for a new stream's negotiation, because guests are not trusted to finish it. */
  readonly servesGuests?: boolean
  /** For a node with only direct connections, which the monitor pings. yamux then only measures the first round trip. */
  readonly skipsMuxerPings?: boolean
}

/** libp2p does not check its limits for a connection from an allowed network. */
const ALL_NETWORKS = ['/ip4/0.0.0.0/ipcidr/0', '/ip6/::/ipcidr/0']

type ServiceMakers = NonNullable<Libp2pOptions['services']>

/**
 * Starts a libp2p node with yamux, and Noise with the mesh secret in its prologue.
 *
 * libp2p's defaults assume untrusted internet peers. Ours share a secret and often a host, so the per-address limits
 * are replaced by the limits above.
 */
export async function startNode(
  options: NodeOptions,
  listen: readonly string[],
  blocked: BlockedPeers,
  floods: Floods,
  services: ServiceMakers,
): Promise<Libp2p> {
  const fast = (options.fastPath ?? readEnvSwitch('GREENROOM_FAST_PATH')) !== 'off'
  const encrypter = secretNoise(options.secret, (prologueBytes) =>
    fast ? fastEncrypter(({ crypto }) => noise({ prologueBytes, crypto })) : noise({ prologueBytes }),
  )
  const muxer = yamux({ ...MUXER_OPTIONS, ...(options.skipsMuxerPings === true && { keepAliveInterval: DAY_MS }) })
  const onFlood = (flooded: object): void => {
    const isFlooded = (connection: Connection): boolean => muxerOf(connection) === flooded
    // Any guest can cause a flood, so this must be cheap.
    for (const connections of (node.services as unknown as Services).parts.connectionsByPeer()) {
      const connection = connections.find(isFlooded)
      if (connection !== undefined) return void floods.emit('flood', connection.remotePeer.toString())
    }
  }
  const at = options.relay === undefined ? [...listen] : [...listen, relayedBy(options.relay)]
  const lazy = lazyRelay(options.secret)
  const relay = at.some(isRelayed) ? await relayTransport(options.secret) : lazy.make
  const node: Libp2p = await createLibp2p({
    privateKey: options.identity.privateKey,
    ...libp2pLogger(),
    ...(options.metrics === undefined ? {} : { metrics: options.metrics }),
    addresses: { listen: at, announce: [...(options.announce ?? [])] },
    transports: [...(options.transport === undefined ? await directTransports(listen) : [options.transport]), relay],
    connectionProtector: assumeEncrypter(NOISE_PROTOCOL),
    connectionEncrypters: [
      checkAnswer(encrypter),
      ...(options.joinEndpoint === undefined ? [] : [joinEncrypter(options.joinEndpoint)]),
    ],
    streamMuxers: [allowOpeningAhead(guardOpens(dropLateFrames(fast ? fastMuxer(muxer) : muxer), onFlood))],
    connectionManager: {
      maxConnections: MAX_CONNECTIONS,
      allow: options.hasOwnLimit === true ? ALL_NETWORKS : [],
      inboundConnectionThreshold: Number.POSITIVE_INFINITY,
      maxIncomingPendingConnections: MAX_INBOUND_HANDSHAKES,
      dialTimeout: DIAL_TIMEOUT_MS,
      addressDialTimeout: ACCEPTED_DIAL_MS,
      inboundUpgradeTimeout: MAX_HANDSHAKE_MS,
      // A stream that was opened ahead cannot be opened again, so its answer waits for a caller that does not read.
      ...(options.servesGuests !== true && { inboundStreamProtocolNegotiationTimeout: DAY_MS }),
      maxDialQueueLength: MAX_CONNECTIONS,
      reconnectRetries: 0,
    },
    connectionGater: {
      ...timeInboundHandshakes(options.inboundFilter),
      denyDialPeer: (peer) => blocked.has(peer.toString()),
      // Some dials bypass denyDialPeer, and a peer may be blocked during a dial.
      denyOutboundEncryptedConnection: (peer) => blocked.has(peer.toString()),
      denyInboundEncryptedConnection: (peer) => {
        if (blocked.has(peer.toString())) return true
        const open = node.getConnections(peer).toSorted((a, b) => a.streams.length - b.streams.length)
        for (const spare of open.slice(0, Math.max(0, open.length + 1 - MAX_CONNECTIONS_PER_PEER)))
          spare.abort(new Error(`more than ${MAX_CONNECTIONS_PER_PEER} connections of one peer`))
        return false
      },
      denyInboundRelayReservation: (peer) => {
        if (options.relays === 'members') return false
        const own = localInterfaces()
        return !node.getConnections(peer).some(({ remoteAddr }) => isOfThisMachine(remoteAddr.toString(), own))
      },
    },
    // A missed ping would abort the connection of an actor that is merely busy. Ours is the service `monitor`.
    connectionMonitor: { enabled: false },
    services: {
      ...services,
      monitor: ({ events }: MonitorComponents) => new ConnectionMonitor(events, options.connectionCheckMs),
      sockets: ({ upgrader, transportManager }: SocketComponents): SocketComponents => ({ upgrader, transportManager }),
      parts: (
        components: Pick<Libp2pComponents, 'addressManager' | 'transportManager'> & ServerComponents,
      ): Libp2pComponents => ({
        addressManager: components.addressManager,
        transportManager: components.transportManager,
        connectionsByPeer: () => components.connectionManager.getConnectionsMap().values(),
        relayForAll: relayingForAll(() => node, components, options.relays === 'members'),
        ...(relay === lazy.make ? { loadRelay: lazy.load } : {}),
      }),
    },
  }).catch((error: unknown) => {
    throw listenError(error)
  })
  if (options.hasOwnLimit === true) stopConnectionPruner(node)
  return node
}

/** The services of an actor's libp2p node. */
export interface Services {
  parts: Libp2pComponents
  sockets: SocketComponents
  monitor: ConnectionMonitor
  gossip?: GossipSub
  introductions?: GossipPeers
}

/** Loads the optional services that the options enable. */
export async function servicesOf({ relays, gossips = true }: NetworkOptions): Promise<ServiceMakers> {
  return {
    ...(relays === undefined || relays === false
      ? {}
      : { relay: (await import('./nat/circuit-relay.ts')).relayService() }),
    // Only roots gossip, so other actors skip this import.
    ...(gossips ? (await import('./gossip-services.ts')).gossipServices() : {}),
  } as ServiceMakers
}

/** Milliseconds that a connection has to flush when its actor stops. */
const CLOSE_TIMEOUT_MS = 100

/** Stops a node, its connections and its timers. */
export async function stopNode(node: Libp2p): Promise<void> {
  clearLeftoverTimers(node)
  await Promise.all(node.getConnections().map(closeSoon))
  await node.stop()
}

/** Flushes and closes, with a timeout in case the peer is closing too or does not read. */
async function closeSoon(connection: Connection): Promise<void> {
  try {
    await connection.close({ signal: AbortSignal.timeout(CLOSE_TIMEOUT_MS) })
  } catch (error) {
    connection.abort(error as Error)
  }
}

/** Advice by system error code. */
const LISTEN_ADVICE: Readonly<Record<string, string>> = {
  EADDRINUSE: 'the port is in use: stop the program that uses it, or choose another port',
  EADDRNOTAVAIL: 'this machine does not have that address',
  EACCES: 'this user may not bind that port: choose one above 1023',
}

/** Converts libp2p's listen failure to `CANNOT_LISTEN`, with addresses and advice. Returns other errors unchanged. */
function listenError(error: unknown): unknown {
  if (!(error instanceof Error && error.name === 'UnsupportedListenAddressesError')) return error
  const failed = [...error.message.matchAll(/^ {2}(\/\S+): (?:Error: )?(.*)$/gm)].map(([, address, why = '']) => {
    const [code = ''] = /\bE[A-Z]+\b/.exec(why) ?? []
    if (code === 'EADDRINUSE' && process.getBuiltinModule('node:cluster').isWorker)
      return `${address} (the port is in use, and cluster workers cannot share one: use port 0 in 'listen', or another port for each worker)`
    return `${address} (${LISTEN_ADVICE[code] ?? why})`
  })
  return failed.length === 0
    ? error
    : new GreenroomError('CANNOT_LISTEN', `cannot listen on ${failed.join(', ')}`, { cause: error })
}
