import type { EventEmitter } from 'node:events'
import type { Connection, Libp2p } from '@libp2p/interface'
import { noise } from '@libp2p/noise'
import { tcp } from '@libp2p/tcp'
import { yamux } from '@libp2p/yamux'
import { createLibp2p, type Libp2pOptions } from 'libp2p'
import { cannotListen } from './listen-error.ts'
import type { BarredPeers } from './connections/blocked-peers.ts'
import { DIAL_TIMEOUT_MS, type InnerParts } from './connections/dialling.ts'
import { doorEncrypter } from './security/join-endpoint.ts'
import { readEnvSwitch } from '../input/environment.ts'
import { lazyRelay, relayTransport } from './nat/lazy-relay.ts'
import { muxerOf } from './libp2p-internals/connection-fields.ts'
import { fastEncrypter, fastMuxer } from './libp2p-internals/fast-path/fast-path.ts'
import type { HostOptions, Transport } from './host-options.ts'
import { MAX_HANDSHAKE_MS, timeInboundHandshakes } from './connections/inbound-handshakes.ts'
import type { MeshSecrets } from './security/mesh-secrets.ts'
import { guardOpens } from './libp2p-internals/open-guard.ts'
import { ownInterfaces } from './connections/local-interfaces.ts'
import { isOfThisMachine, isRelayed, relayedBy } from './nat/relay.ts'
import { secretNoise } from './security/secret-noise.ts'
import { stackLogger } from './libp2p-logger.ts'

/** Streams of one protocol that one peer may hold open at a time, in each direction. */
export const MAX_STREAMS_PER_PEER = 2_048
/**
 * Streams of one connection beside those of any one protocol (lanes, gossip, identify), and those that are about to
 * close.
 */
export const OTHER_STREAMS = 256
/** Connections of one actor. */
export const MAX_CONNECTIONS = 4_096
/**
 * Connections of one peer, the oldest gives way: two that dial each other at the same moment need two, reconnects
 * after connections that died unnoticed more.
 */
export const MAX_CONNECTIONS_PER_PEER = 8
/** Bytes of one stream that may be in flight: at or below the read buffer, past which a paused stream is reset. */
export const MAX_STREAM_WINDOW = 1024 * 1024
const MAX_READ_BUFFER = 4 * 1024 * 1024
const DAY_MS = 24 * 60 * 60 * 1_000

/** Tells of peers that open streams faster than an actor does. */
export type Floods = EventEmitter<{ flood: [peer: string] }>

export type ServiceMakers = NonNullable<Libp2pOptions['services']>

/**
 * Starts a libp2p node for one actor: tcp, noise with the mesh secret in its prologue, yamux.
 *
 * libp2p's defaults are made for strangers on the internet. Here every peer shares a secret, usually a host as well, so
 * the limits per address are lifted; what stays bounded is named above.
 */
export async function startNode(
  options: HostOptions & { readonly secret: MeshSecrets },
  listen: readonly string[],
  barred: BarredPeers,
  floods: Floods,
  services: ServiceMakers,
): Promise<Libp2p> {
  const fast = (options.fastPath ?? readEnvSwitch('GREENROOM_FAST_PATH')) !== 'off'
  const encrypter = secretNoise(options.secret, (prologueBytes) =>
    fast ? fastEncrypter(({ crypto }) => noise({ prologueBytes, crypto })) : noise({ prologueBytes }),
  )
  const muxer = yamux({
    // More come in than go out: who opens one too many gets an error, while who takes one too many resets it silently.
    maxInboundStreams: MAX_STREAMS_PER_PEER + 2 * OTHER_STREAMS,
    maxOutboundStreams: MAX_STREAMS_PER_PEER + OTHER_STREAMS,
    // Streams that come before this side has finished its handshake; one more ends the connection.
    maxEarlyStreams: OTHER_STREAMS,
    streamOptions: {
      maxStreamWindowSize: MAX_STREAM_WINDOW,
      maxReadBufferLength: MAX_READ_BUFFER,
      inactivityTimeout: DAY_MS,
    },
  })
  const onFlood = (flooded: object): void => {
    const isFlooded = (connection: Connection): boolean => muxerOf(connection) === flooded
    const peer = node.getConnections().find(isFlooded)?.remotePeer
    if (peer !== undefined) floods.emit('flood', peer.toString())
  }
  const at = options.relay === undefined ? [...listen] : [...listen, relayedBy(options.relay)]
  const lazy = lazyRelay()
  const relay = at.some(isRelayed) ? await relayTransport() : lazy.make
  const node: Libp2p = await createLibp2p({
    privateKey: options.identity.privateKey,
    ...stackLogger(),
    ...(options.metrics === undefined ? {} : { metrics: options.metrics }),
    addresses: { listen: at, announce: [...(options.announce ?? [])] },
    transports: [options.transport ?? tcpTransport(), relay],
    connectionEncrypters: [encrypter, ...(options.door === undefined ? [] : [doorEncrypter(options.door)])],
    streamMuxers: [guardOpens(fast ? fastMuxer(muxer) : muxer, onFlood)],
    connectionManager: {
      maxConnections: MAX_CONNECTIONS,
      inboundConnectionThreshold: Number.POSITIVE_INFINITY,
      maxIncomingPendingConnections: MAX_CONNECTIONS,
      dialTimeout: DIAL_TIMEOUT_MS,
      inboundUpgradeTimeout: MAX_HANDSHAKE_MS,
      maxDialQueueLength: MAX_CONNECTIONS,
      reconnectRetries: 0,
    },
    connectionGater: {
      ...timeInboundHandshakes(),
      denyDialPeer: (peer) => barred.has(peer.toString()),
      // not all dials go by the one above, and a peer may be barred while it is dialled
      denyOutboundEncryptedConnection: (peer) => barred.has(peer.toString()),
      denyInboundEncryptedConnection: (peer) => {
        if (barred.has(peer.toString())) return true
        const open = node.getConnections(peer)
        for (const oldest of open.slice(0, Math.max(0, open.length + 1 - MAX_CONNECTIONS_PER_PEER)))
          oldest.abort(new Error(`more than ${MAX_CONNECTIONS_PER_PEER} connections of one peer`))
        return false
      },
      denyInboundRelayReservation: (peer) => {
        if (options.relays === 'members') return false
        const own = ownInterfaces()
        return !node.getConnections(peer).some(({ remoteAddr }) => isOfThisMachine(remoteAddr.toString(), own))
      },
    },
    // A missed ping would abort the connection of an actor that is merely busy.
    connectionMonitor: { enabled: false },
    services: {
      ...services,
      parts: ({ addressManager, transportManager }: InnerParts): InnerParts => ({
        addressManager,
        transportManager,
        ...(relay === lazy.make ? { loadRelay: lazy.load } : {}),
      }),
    },
  }).catch((error: unknown) => {
    throw cannotListen(error)
  })
  return node
}

function tcpTransport(): Transport {
  // Without `exclusive`, all workers of node:cluster share one port. The transport passes it on to server.listen().
  const listenOpts = { noDelay: true, exclusive: true }
  return tcp({ listenOpts, inboundSocketInactivityTimeout: DAY_MS, outboundSocketInactivityTimeout: DAY_MS })
}
