import type { Libp2pOptions } from 'libp2p'
import type { Door } from './security/join-endpoint.ts'
import type { Identity } from './security/identity.ts'
import type { MeshSecrets } from './security/mesh-secrets.ts'

/** What counts for libp2p. */
export type HostMetrics = NonNullable<Libp2pOptions['metrics']>
export type Transport = NonNullable<Libp2pOptions['transports']>[number]

/** How an actor's libp2p node is started. */
export interface HostOptions {
  readonly identity: Identity
  /** 32 bytes; who does not have them cannot finish a handshake. Or several, while they are being changed. */
  readonly secret: Uint8Array | MeshSecrets
  /**
   * Multiaddrs to listen on; default a free port of the loopback interface and, on Linux, an abstract unix socket. `near`
   * is what suffices for an actor below a root: on Linux that socket alone, which everybody who could reach the port reaches.
   */
  readonly listen?: readonly string[] | 'near' | undefined
  /** Multiaddrs that others are told; default those that it listens on. */
  readonly announce?: readonly string[] | undefined
  /** Whether it passes on connections to those of this machine that listen at it, or to all members; default no. */
  readonly relays?: boolean | 'members' | undefined
  /** An address of the host that passes on connections to this one, its peer id included; default none does. */
  readonly relay?: string | undefined
  /** Whether routers are asked to pass on connections, or the URLs of their descriptions; default no. */
  readonly portMapping?: boolean | readonly string[] | undefined
  /** Whether it gossips, as roots do; default yes. */
  readonly gossips?: boolean | undefined
  /** What carries its connections, beside the relay; default tcp. */
  readonly transport?: Transport | undefined
  /** Measures it; default nobody does. */
  readonly metrics?: HostMetrics | undefined
  /** Lets in who has no secret yet, for one question; default nobody. */
  readonly door?: Door | undefined
  /**
   * Whether connections take the fast path, whose bytes on the wire are the same; default `on`, unless the environment
   * says `GREENROOM_FAST_PATH=off` when the host starts.
   */
  readonly fastPath?: 'on' | 'off' | undefined
}
