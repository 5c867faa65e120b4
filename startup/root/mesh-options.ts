import { ARBITER_OPTIONS, type ArbiterOptions } from '../../discovery/arbiter/arbiter-options.ts'
import { METADATA_OPTIONS, type MetadataOptions } from '../../discovery/records/metadata.ts'
import { type ProfileName, profiles } from '../../discovery/records/profile.ts'
import { checkLogLevel, type LogLevel } from '../../node/actor/log.ts'
import { checkActorName } from '../../node/input/actor-name.ts'
import * as option from '../../node/input/option-types.ts'
import type { OptionTypes } from '../../node/input/read-options.ts'
import { checkModules, type ExposedModule } from '../../rpc/functions/exposed.ts'
import { type StackPolicy, stackPolicyType } from '../../rpc/wire/tree-auth.ts'
import { type StartMethod, startMethodType } from '../../nursery/events/start-method.ts'
import { JOIN_OPTIONS } from '../../features/joining/find-seeds.ts'
import { addressesType, portMappingType, type RelayOption, relayType } from '../../features/joining/network-options.ts'
import { type HostingOptions, hostingSettings } from '../../features/hosting/hosting-options.ts'
import { checkPreload } from '../../nursery/process/preload.ts'
import { warmActorsType } from '../../nursery/process/warm-pool.ts'
import { type GatewayOptions, gatewayType } from '../../features/gateway/gateway-options.ts'

/** Options for starting a root with `run` or `joinMesh`. */
export interface MeshOptions extends MetadataOptions {
  /** This actor's name, 1 to 256 bytes; default `root`. */
  readonly name?: string
  /**
   * Groups that the actor is a member of as long as it lives, at most 16 of 1 to 128 bytes; default none.
   *
   * It joins them before `main` starts or `joinMesh` resolves, so it may be called while it still sets up. To get calls
   * only when it is ready, leave this out and call `join(group)` after the set-up.
   */
  readonly groups?: readonly string[]
  /**
   * The name of the mesh: 1 to 64 letters, digits, `.`, `_` or `-`. This user's programs on this machine that give the
   * same name find each other. Default `GREENROOM_MESH`; without either, the mesh is private to this program and its
   * actors.
   */
  readonly mesh?: string
  /**
   * How to reach roots on other machines: an invitation, or their addresses.
   *
   * An invitation comes from `invite` or `greenroom invite`. It names the mesh and is redeemed once on each machine.
   *
   * Addresses need `mesh` and the same secret on both sides. Give at most 64 with a peer id (this root's own may be
   * among them), and at most 16 without, such as `mesh.internal:4001`. The latter are looked up repeatedly and may lead
   * to several roots.
   *
   * Default `GREENROOM_JOIN` (addresses separated by commas), or else the addresses stored when this machine joined.
   */
  readonly join?: string | readonly string[]
  /**
   * Finds roots on the local network, and announces this one, by multicast DNS; default false. Needs `mesh`, the same
   * secret on both sides, and a non-loopback `listen` address. Outsiders can see the announcements but cannot read
   * them.
   */
  readonly mdns?: boolean
  /** `kept` reuses one peer id at every start with this `name` and `mesh`; default `fresh`. */
  readonly identity?: 'fresh' | 'kept'
  /**
   * Addresses to listen on: multiaddrs, `host:port`, or `:port` for all IPv4 interfaces. Default a free port of the loopback
   * interface and, on Linux, an abstract unix socket. Without `listen`, `announce` and `relay`, other hosts reach this
   * root through the port of `greenroom up`, whenever that runs on this machine.
   *
   * `ws://host:port` selects WebSocket. `sp+tcp://host:port` and `sp+ipc:///path` select nanomsg.
   */
  readonly listen?: readonly string[]
  /** At most 8 addresses to advertise instead of the listen addresses, behind a NAT or a proxy. Default none. */
  readonly announce?: readonly string[]
  /**
   * Relays connections to members that cannot be dialled, for example behind a NAT. Relayed traffic is encrypted end to
   * end. Default none.
   *
   * `offer` makes this root a relay for all members.
   *
   * `use` makes this root and its descendants reachable through up to two relays among the roots that it joins through.
   *
   * `auto` is like `use`, but skips relays that can dial this root directly, and advertises a forwarded port that they
   * find.
   *
   * A list of addresses names the relays to use.
   */
  readonly relay?: RelayOption
  /**
   * Asks the local router to forward a port to this root (UPnP IGD 2), and advertises the public address; default
   * false. Pass `true` to search for routers, or at most 4 description URLs of routers that do not answer searches. If
   * no router has opened a port after 20 s, the root logs a warning and carries on.
   */
  readonly portMapping?: boolean | readonly string[]
  /** Modules from `expose` that other actors may call here; default none. */
  readonly modules?: readonly ExposedModule[]
  /** The initial contents of `currentActor().statespace`, copied shallowly; default empty. */
  readonly statespace?: Record<string, unknown>
  /** The lowest level that is logged, here and in children; default `warn`. */
  readonly logLevel?: LogLevel
  /**
   * The default start method of actors in this tree; default `process`. `warm` takes a process from a pool that was
   * started in advance, and `thread` uses a worker thread.
   */
  readonly startMethod?: StartMethod
  /** The size of each actor's pool for the `warm` start method, 1 to 64; default 2. */
  readonly warmActors?: number
  /**
   * Milliseconds, 0 to 2^31-1. With it, SIGTERM under `run`, or `leave()`, first leaves the groups and lets the calls in
   * flight finish for up to this time. The children then do the same. Default: the longest `drainMs` of a child, if any.
   */
  readonly drainMs?: number
  /**
   * Network type. Sets the probe, suspicion and lease timeouts. Default the profile of `greenroom up` if that is already
   * running on this machine, otherwise `loopback`.
   */
  readonly profile?: ProfileName
  /** Which roots elect the arbiter; default the oldest live roots. */
  readonly arbiter?: ArbiterOptions
  /**
   * Which callers receive stack traces of errors thrown in this tree. `tree`, the default, means actors under the same
   * root, authenticated by a shared key. `mesh` means all actors, and `none` sends no stacks.
   */
  readonly stacks?: StackPolicy
  /**
   * The address of a Prometheus endpoint for this tree; default none. `:9464` listens on loopback only, `0.0.0.0:9464`
   * on all interfaces. Port 0 picks a free port.
   */
  readonly metrics?: string
  /**
   * Absolute URLs of at most 16 modules that every actor of this tree imports before it starts, for example to register
   * a tracing SDK. Default none.
   */
  readonly preload?: readonly string[]
  /**
   * Lets other members start actors here with the `on` option of `startActor`; default false. They run as child
   * processes with this user's rights, from modules that are installed here. An object sets the module directory and
   * limits.
   */
  readonly allowSpawn?: boolean | HostingOptions
  /**
   * Records the starts, ends and their causes in this tree on disk, for `greenroom history` and `greenroom why`; default
   * false. The root also keeps copies for other hosts.
   */
  readonly history?: boolean
  /**
   * Opens a debugger prompt in this program's terminal when an exposed function of this tree fails, or reaches
   * `breakpoint()` or `debugger`. Actors start and run more slowly. Default `GREENROOM_DEBUG`, or else false.
   */
  readonly debug?: boolean
  /**
   * Lets every member of the mesh debug this root and its descendants on this machine, and so run any code as this user;
   * default false. The tree itself and this user on this machine may always do so.
   */
  readonly allowDebug?: boolean
  /**
   * Lets `greenroom chaos` and `runChaos` kill, freeze, cut off and slow this root and its descendants on this machine;
   * default false. A freeze or kill of the root hits its whole process.
   */
  readonly allowChaos?: boolean
  /**
   * With `'required'`, this root and its descendants answer only each other, this user's commands on this machine, and
   * peers that show a grant from `issueGrant` or `greenroom grant`. It needs a named mesh. Default `'open'`.
   */
  readonly grants?: 'open' | 'required'
  /**
   * Accepts guests at these addresses, such as `0.0.0.0:4002`; default none. It needs a named mesh, and a machine has
   * one gateway for each. `invite` with `can` makes the invitations.
   */
  readonly gateway?: string | readonly string[] | GatewayOptions
}

export const MESH_OPTIONS: OptionTypes<MeshOptions> = {
  name: option.checkedBy(checkActorName),
  ...JOIN_OPTIONS,
  mdns: option.flag,
  identity: option.unlessFalsy(option.oneOf(['fresh', 'kept'])),
  listen: addressesType('listen'),
  announce: addressesType('announce'),
  relay: relayType,
  portMapping: portMappingType,
  modules: option.checkedBy<readonly ExposedModule[]>(checkModules),
  statespace: option.record,
  ...METADATA_OPTIONS,
  logLevel: option.checkedBy(checkLogLevel),
  startMethod: startMethodType,
  warmActors: warmActorsType,
  drainMs: option.milliseconds(0),
  profile: option.oneOf(Object.keys(profiles) as ProfileName[]),
  arbiter: option.nested<ArbiterOptions>(ARBITER_OPTIONS),
  stacks: stackPolicyType,
  metrics: option.string(),
  preload: option.checkedBy(checkPreload),
  debug: option.flag,
  allowDebug: option.flag,
  allowChaos: option.flag,
  grants: option.oneOf(['open', 'required']),
  gateway: gatewayType,
  allowSpawn: option.checkedBy(hostingSettings),
  history: option.flag,
}
