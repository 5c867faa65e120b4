import type { Libp2pOptions } from 'libp2p'
import type { JoinEndpoint } from './security/join-endpoint.ts'
import type { Identity } from './security/identity.ts'
import type { MeshSecrets } from './security/mesh-secrets.ts'
import type { InboundFilter } from './libp2p-internals/inbound-handshakes.ts'

type HostMetrics = NonNullable<Libp2pOptions['metrics']>
type Transport = NonNullable<Libp2pOptions['transports']>[number]

/** How an actor's libp2p node is started. */
export interface NetworkOptions {
  readonly identity: Identity
  /** The 32-byte mesh secret that a handshake requires, or a set of secrets that can be rotated. */
  readonly secret: Uint8Array | MeshSecrets
  /**
   * Multiaddrs to listen on; default a free loopback port and, on Linux, an abstract unix socket. `near` is for child
   * actors: on Linux it uses only the socket, which is reachable wherever the port would be.
   */
  readonly listen?: readonly string[] | 'near' | undefined
  /** Multiaddrs to advertise; default the listen addresses. */
  readonly announce?: readonly string[] | undefined
  /** Act as a relay: `true` for actors on this machine, `members` for the whole mesh; default false. */
  readonly relays?: boolean | 'members' | undefined
  /** The address, with peer id, of a relay to listen at; default none. */
  readonly relay?: string | undefined
  /** Map ports by UPnP: `true` to search for routers, or the URLs of their descriptions; default false. */
  readonly portMapping?: boolean | readonly string[] | undefined
  /** Run gossipsub, as roots do; default true. */
  readonly gossips?: boolean | undefined
  /** The transport for direct connections; default TCP, WebSocket and nanomsg, by address. */
  readonly transport?: Transport | undefined
  /** Collects libp2p's metrics; default none. */
  readonly metrics?: HostMetrics | undefined
  /** Answers joiners that do not have the mesh secret yet; default none. */
  readonly joinEndpoint?: JoinEndpoint | undefined
  /** Diverts inbound connections that are meant for other actors; default none. */
  readonly inboundFilter?: InboundFilter | undefined
  /** Use the fast path, which has the same wire format; default `on`, unless `GREENROOM_FAST_PATH=off` at start. */
  readonly fastPath?: 'on' | 'off' | undefined
  /** For tests: replaces the time between checks for dead and worn connections. */
  readonly connectionCheckMs?: number | undefined
  /** For tests: replaces `RENEW_AFTER_BYTES`. */
  readonly renewAfterBytes?: number | undefined
}
