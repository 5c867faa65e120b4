import { ARBITER_OPTIONS, type ArbiterOptions } from '../../discovery/arbiter/arbiter-options.ts'
import { METADATA_OPTIONS, type MetadataOptions } from '../../discovery/records/metadata.ts'
import { type ProfileName, profiles } from '../../discovery/records/profile.ts'
import { checkLogLevel, type LogLevel } from '../../node/actor/log.ts'
import { checkActorName } from '../../node/input/actor-name.ts'
import * as option from '../../node/input/option-types.ts'
import type { OptionTypes } from '../../node/input/read-options.ts'
import { checkModules, type ExposedModule } from '../../rpc/functions/exposed.ts'
import { type StackPolicy, stackPolicyType } from '../../rpc/wire/tree-auth.ts'
import { type StartMethod, startMethodType } from '../events/start-method.ts'
import { JOIN_OPTIONS } from '../joining/joining.ts'
import { addressesType, portMappingType, type RelayOption, relayType } from '../joining/network-options.ts'
import { type HostingOptions, hostingSettings } from '../placement/hosting-options.ts'
import { checkPreload } from '../process/preload.ts'
import { warmActorsType } from '../process/warm-pool.ts'

/** How a root becomes an actor. */
export interface MeshOptions extends MetadataOptions {
  /** This actor's name, 1 to 256 bytes; default `root`. */
  readonly name?: string
  /**
   * Name of a mesh that programs of this user on this machine share, 1 to 64 letters, digits, `.`, `_`, `-`; default
   * `GREENROOM_MESH`, else the mesh is private to this program and its actors.
   */
  readonly mesh?: string
  /**
   * How to join roots on other machines: an invitation, as `invite` or `greenroom invite` makes it, which says which
   * mesh it is and is used once on this machine; or their addresses with peer ids, at most 64, the own ones may be among
   * them; or names and addresses without, at most 16, like `mesh.internal:4001`, each of which is every root
   * that it leads to, looked up again and again. Addresses need `mesh` and the same secret here as there. Default
   * `GREENROOM_JOIN`, addresses separated by commas; else, in a mesh that this machine has joined before, what is kept of
   * that.
   */
  readonly join?: string | readonly string[]
  /**
   * Whether roots of the mesh are looked for, and told of this one, on the local network by multicast DNS; default no. It needs
   * `mesh`, the same secret there, and an address to `listen` on beyond this machine. Outsiders see that this machine announces
   * something, and neither what nor to whom.
   */
  readonly mdns?: boolean
  /** `kept` gives the same peer id at every start of this name in this named mesh; default `fresh`. */
  readonly identity?: 'fresh' | 'kept'
  /**
   * Addresses to listen on: multiaddrs, `host:port`, or `:port` for all IPv4 interfaces. Default a free port of the loopback
   * interface and, on Linux, an abstract unix socket.
   */
  readonly listen?: readonly string[]
  /** Addresses that others are told in place of those that this actor listens on, at most 8; for a host behind a router. */
  readonly announce?: readonly string[]
  /**
   * For members that nobody can connect to, behind a router of a home, say: `offer` lets this root pass on connections to them, and
   * `use` has this root, and the actors below it, reached by two of the roots that it joins by that offer that; `auto` as well, but
   * only by those that cannot connect to it, and an address that they alone know, of a router that passes on a port, is told to
   * others; or the roots at these addresses do. What passes is encrypted between its ends. Default none.
   */
  readonly relay?: RelayOption
  /**
   * Whether the router of this network is asked to pass on connections to this root (UPnP, IGD 2): `true`, or the URLs of the
   * descriptions of at most 4 routers, for those that do not answer searches. What it says of its address is told to others.
   * Where there is no such router, or it refuses, a warning says so after 20 s, and nothing else is different. Default no.
   */
  readonly portMapping?: boolean | readonly string[]
  /** What others may call in this actor; default nothing. */
  readonly modules?: readonly ExposedModule[]
  readonly statespace?: Record<string, unknown>
  /** From which level log lines are written, here and in the children; default `warn`. */
  readonly logLevel?: LogLevel
  /**
   * How actors are started here and below unless `startActor` says otherwise; default `process`. `warm` keeps a few
   * booted processes at hand, `thread` shares this process.
   */
  readonly startMethod?: StartMethod
  /** Processes that wait for their name, here and in each actor below, 1 to 64; default 2. Used by `warm` alone. */
  readonly warmActors?: number
  /** What lies between the roots of the mesh: decides the times of discovery; default `loopback`. */
  readonly profile?: ProfileName
  /** Who elects the arbiter of the mesh; default the oldest roots that are alive. */
  readonly arbiter?: ArbiterOptions
  /**
   * Who is sent the stacks of errors that are raised here and in the children: `tree`, the default, for actors below
   * the same root, which prove with a shared key that they are; `mesh` for every actor; `none` for nobody.
   */
  readonly stacks?: StackPolicy
  /**
   * Where metrics of this actor and the tree below it are served for Prometheus: `:9464` for programs of this machine
   * alone, `0.0.0.0:9464` for everybody who reaches it; port 0 is any free one. Default nowhere.
   */
  readonly metrics?: string
  /**
   * Modules that are imported here and in each actor below before it starts, absolute URLs, at most 16: what registers
   * a tracing SDK, say. Default none.
   */
  readonly preload?: readonly string[]
  /**
   * Whether this root starts actors for others of the mesh, whose `startActor` names it with `on`: processes below this one,
   * with the rights of its user, of modules that are installed here. `true`, or where those are and how many; default no.
   */
  readonly allowSpawn?: boolean | HostingOptions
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
  profile: option.oneOf(Object.keys(profiles) as ProfileName[]),
  arbiter: option.nested<ArbiterOptions>(ARBITER_OPTIONS),
  stacks: stackPolicyType,
  metrics: option.string(),
  preload: option.checkedBy(checkPreload),
  allowSpawn: option.checkedBy(hostingSettings),
}
