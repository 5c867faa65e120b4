import { checkArbiterOptions, mayVote } from '../../discovery/arbiter/arbiter-options.ts'
import type { PeerHint } from '../../discovery/core/state/input.ts'
import { checkMetadata } from '../../discovery/records/metadata.ts'
import type { openVoteFile } from '../../discovery/shell/vote-file.ts'
import { setLogLevel } from '../../node/actor/log.ts'
import { InvalidArgument } from '../../node/errors/errors.ts'
import { splitHostPort } from '../../node/network/read-addresses.ts'
import { isExternalAddress, relaysIn } from '../../node/network/connections/multiaddrs.ts'
import type { EndpointAddress } from '../../telemetry/endpoint.ts'
import { guestInvitationOf, type JoinTarget, readJoinTarget } from '../../features/joining/find-seeds.ts'
import type { RelayOption } from '../../features/joining/network-options.ts'
import { type HostingOptions, hostingSettings } from '../../features/hosting/hosting-options.ts'
import { WARM_ACTORS } from '../../nursery/process/warm-pool.ts'
import type { NetworkSettings, privateMesh, RuntimeOptions } from '../../nursery/runtime/runtime-options.ts'
import type { MeshOptions } from './mesh-options.ts'
import { readEnvSwitch } from '../../node/input/environment.ts'
import { onlyAGuest } from '../../discovery/admission/stored-mesh.ts'
import { type GatewayConfig, gatewayType } from '../../features/gateway/gateway-options.ts'

/** The settings of a root: checked, with defaults and environment variables filled in. See {@link MeshOptions}. */
export interface RootConfig extends JoinTarget {
  readonly actor: Pick<
    RuntimeOptions,
    | 'name'
    | 'modules'
    | 'statespace'
    | 'metadata'
    | 'hasSetup'
    | 'profile'
    | 'stacks'
    | 'startMethod'
    | 'warmActors'
    | 'preload'
    | 'quorum'
    | 'drainMs'
    | 'allowDebug'
    | 'allowChaos'
    | 'grants'
    | 'guest'
    | 'sharesProcess'
    | 'carriers'
  >
  /** The private mesh to join if there is no `mesh`; default a new one. */
  readonly privateMesh?: ReturnType<typeof privateMesh> | undefined
  /** Without `listen`, the libp2p node picks free local addresses. */
  readonly network: NetworkSettings & { readonly listen: readonly string[] | undefined }
  readonly keepsIdentity: boolean
  readonly isHostPeer: boolean
  /** The settings that the options leave to this machine's host peer. */
  readonly inherits: { readonly port: boolean; readonly profile: boolean }
  /** Where votes are stored, if this root can be a declared elector. */
  readonly voteFile: Parameters<typeof openVoteFile>[0] | undefined
  readonly relay: RelayConfig | undefined
  readonly gateway: GatewayConfig | undefined
  readonly mdns: boolean
  readonly history: boolean
  readonly debug: boolean
  readonly metrics: EndpointAddress | undefined
  readonly hosting: Required<HostingOptions> | undefined
}

/** Options that offer something to the mesh, which cannot reach a guest. */
const MEMBER_OPTIONS = ['listen', 'announce', 'relay', 'mdns', 'identity', 'arbiter', 'allowSpawn', 'gateway'] as const

/** The relays through which a root is reached. */
export interface RelayConfig {
  /** The choice of the `relay` option, if it makes one. */
  readonly wanted: Exclude<RelayOption, 'offer'> | undefined
  /** Relays that are named by circuit addresses in `listen`. */
  readonly listened: readonly PeerHint[]
}

/**
 * Resolves the options of a root. It opens nothing, so a mistake founds no mesh and uses up no invitation.
 *
 * `logLevel` and `preload` take effect first, because a preloaded module may set environment variables.
 *
 * @param options each already checked by {@link MESH_OPTIONS}
 * @throws InvalidArgument when options conflict
 */
export async function loadRootConfig(options: MeshOptions, isHostPeer = false): Promise<RootConfig> {
  const {
    name = 'root',
    modules = [],
    statespace = {},
    profile = 'loopback',
    stacks = 'tree',
    startMethod = 'process',
    warmActors = WARM_ACTORS,
    preload = [],
    identity = 'fresh',
    mdns = false,
    arbiter = {},
  } = options
  if (options.logLevel !== undefined) setLogLevel(options.logLevel)
  for (const url of preload) await import(url)

  const target = readJoinTarget(options.mesh, options.join)
  const guest = await guestInvitationOf(target)
  const ofMember = MEMBER_OPTIONS.find((option) => options[option] && options[option] !== 'fresh')
  if (guest !== undefined && ofMember !== undefined) throw onlyAGuest(target.mesh!, `the option '${ofMember}'`)
  // A guest's own tree is a private mesh.
  const { mesh, join } = guest === undefined ? target : { mesh: undefined, join: [] }
  if (mesh === undefined && options.gateway !== undefined)
    throw new InvalidArgument("a gateway needs a named mesh: give run() or joinMesh() a 'mesh' as well as 'gateway'")
  if (mesh === undefined && mdns)
    throw new InvalidArgument("mdns needs a named mesh: give run() or joinMesh() a 'mesh' as well as 'mdns'")
  if (mesh === undefined && identity === 'kept')
    throw new InvalidArgument("a kept identity is stored in a named mesh: give run() or joinMesh() a 'mesh' as well")
  if (mesh === undefined && options.grants === 'required')
    throw new InvalidArgument("grants need a named mesh: give run() or joinMesh() a 'mesh' as well as 'grants'")
  const quorum = checkArbiterOptions(arbiter, mesh)
  const metadata = checkMetadata(options)
  return {
    mesh,
    join,
    actor: {
      name,
      modules,
      statespace,
      metadata,
      profile,
      stacks,
      startMethod,
      warmActors,
      preload: [...preload],
      quorum,
      drainMs: options.drainMs,
      allowDebug: options.allowDebug,
      allowChaos: options.allowChaos,
      grants: options.grants,
      guest,
    },
    ...resolveNetwork(options),
    keepsIdentity: identity === 'kept',
    isHostPeer,
    inherits: {
      port: !isHostPeer && (options.listen ?? options.relay ?? options.announce?.[0]) === undefined,
      profile: !isHostPeer && options.profile === undefined,
    },
    voteFile: mesh !== undefined && mayVote(quorum, name) ? { mesh, name, stateDir: arbiter.stateDir } : undefined,
    gateway: options.gateway === undefined ? undefined : gatewayType(options.gateway, 'gateway'),
    mdns,
    debug: options.debug ?? readEnvSwitch('GREENROOM_DEBUG') === 'on',
    history: options.history ?? false,
    metrics: options.metrics === undefined ? undefined : readEndpointAddress(options.metrics),
    hosting: hostingSettings(options.allowSpawn),
  }
}

function resolveNetwork(options: MeshOptions): Pick<RootConfig, 'network' | 'relay'> {
  const { listen, announce = [], relay, portMapping = false } = options
  const isOpen = listen?.some(isExternalAddress) ?? false
  if (relay === 'offer' && !isOpen) throw needsOpenPort("relay: 'offer'")
  if (portMapping !== false && !isOpen) throw needsOpenPort('portMapping')
  const wanted = relay === 'offer' ? undefined : relay
  if (wanted !== undefined && announce.length > 0)
    throw new InvalidArgument("announced addresses replace relayed ones: give either 'announce' or 'relay'")
  // A root behind a proxy on its own machine listens on loopback, yet other hosts call its children.
  const isProxied = listen !== undefined && announce.some(isExternalAddress)
  const listened = relaysIn(listen ?? [])
  return {
    // A root that other machines can reach always relays for the actors of its own machine.
    network: { listen, announce, portMapping, relays: relay === 'offer' ? 'members' : isOpen || isProxied },
    relay: wanted === undefined && listened.length === 0 ? undefined : { wanted, listened },
  }
}

function needsOpenPort(feature: string): InvalidArgument {
  return new InvalidArgument(
    `${feature} needs a 'listen' address beyond the loopback interface, such as listen: ['0.0.0.0:4001']`,
  )
}

/** Parses the `metrics` option. Without a host it means the loopback interface. */
export function readEndpointAddress(text: string): EndpointAddress {
  const address = typeof text === 'string' ? splitHostPort(text) : undefined
  if (address === undefined)
    throw new InvalidArgument(
      `metrics must be ':port' (loopback only) or 'host:port', such as ':9464' or '0.0.0.0:9464', got ${JSON.stringify(text)}`,
    )
  return { host: address.host || '127.0.0.1', port: address.port }
}
