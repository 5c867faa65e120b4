import { ARBITER_OPTIONS, type ArbiterOptions } from '../../discovery/arbiter/arbiter-options.ts'
import { METADATA_OPTIONS, type MetadataOptions } from '../../discovery/records/metadata.ts'
import { type ProfileName, profiles } from '../../discovery/records/profile.ts'
import { checkLogLevel, type LogLevel } from '../../node/actor/log.ts'
import { InvalidArgument } from '../../node/errors/errors.ts'
import { checkActorName } from '../../node/input/actor-name.ts'
import * as option from '../../node/input/option-types.ts'
import { type OptionTypes, showGiven } from '../../node/input/read-options.ts'
import type { Milliseconds } from '../../node/scopes/times.ts'
import { checkModules, type ExposedModule } from '../../rpc/functions/exposed.ts'
import { type StackPolicy, stackPolicyType } from '../../rpc/wire/tree-auth.ts'
import { type StartMethod, startMethodType } from '../../nursery/events/start-method.ts'
import { JOIN_OPTIONS } from '../../discovery/admission/join-target.ts'
import { addressesType, portMappingType } from '../../discovery/seeds/address-options.ts'
import { warmActorsType } from '../../nursery/process/warm-pool.ts'
import { type FeatureOptions, FEATURES } from '../features.ts'

/** `preload` modules. @limit Option */
const MAX_PRELOADED = 16
/** Characters in one URL of `preload`. @limit Internal */
const MAX_PRELOAD_URL = 4_096

/** Options for starting a root with `run` or `joinMesh`. */
export interface MeshOptions extends MetadataOptions, FeatureOptions {
  /** This actor's name, 1 to 256 bytes; default `root`. */
  readonly name?: string
  /**
   * The name of the mesh: 1 to 64 letters, digits, `.`, `_` or `-`. This user's programs on this machine that give the
   * same name find each other. Default `GREENROOM_MESH`, or else a private mesh, which holds only this program and its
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
   * to several roots. The start waits for a sync with one of them, until all have refused, or for 5 s of silence in the
   * profile `lan`.
   *
   * Default `GREENROOM_JOIN`, else the stored addresses. The variable separates addresses by commas.
   *
   * An invitation holds only the addresses of the machine that made it. If that machine is gone, make a new invitation
   * on another.
   *
   * Commands and programs save the addresses of the roots that they see. So a laptop keeps up with a mesh whose hosts
   * are replaced over time. It needs a new invitation only if no root is left at any address that it has seen.
   */
  readonly join?: string | readonly string[]
  /** `kept` reuses one peer id at every start with this `name` and `mesh`; default `fresh`. */
  readonly identity?: 'fresh' | 'kept'
  /**
   * Addresses to listen on: multiaddrs, `host:port`, or `:port` for all interfaces, IPv4 and IPv6. Default a free loopback port,
   * and an abstract socket on Linux. Without `listen`, `announce` and `relay`, other machines reach this root through
   * the port of `greenroom up`, whenever that runs on this machine.
   *
   * `ws://host:port` selects WebSocket. `sp+tcp://host:port` and `sp+ipc:///path` select nanomsg.
   *
   * A draining root leaves an address to a starting root that has the same one, and moves to a free port.
   *
   * A root that other machines cannot dial is reached through a relay, unless this option has only loopback addresses.
   * Then their `findActor` skips it and its local children, and `waitForActor` keeps waiting and logs a warning.
   */
  readonly listen?: readonly string[]
  /** At most 8 addresses to advertise instead of the listen addresses, behind a NAT or a proxy. Default none. */
  readonly announce?: readonly string[]
  /**
   * Opens a port in the local router by UPnP; default false. It uses IGD 2, and advertises the public address. Pass
   * `true` to search for routers, or at most 4 description URLs of routers that do not answer searches. If no router
   * has opened a port after 20 s, the root logs a warning and carries on.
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
   * Milliseconds to drain before stopping, 0 to 2^31-1. At `leave()`, or at SIGTERM under `run`, the root first leaves
   * its groups and gives the calls in flight this long to finish. The children then do the same. Default: the longest
   * `drainMs` of a child, if any.
   */
  readonly drainMs?: Milliseconds
  /**
   * Network type, which sets the probe, suspicion and lease timeouts. Default: the profile of `greenroom up` if it runs
   * on this machine, or else that of the mesh's other machines, or else `loopback`.
   */
  readonly profile?: ProfileName
  /** Which roots elect the arbiter. Default: one, three or five machines with a port, which the arbiter chooses. */
  readonly arbiter?: ArbiterOptions
  /**
   * Which callers receive stack traces of errors thrown in this tree. Default `tree`, which means the actors under the
   * same root, authenticated by a shared key. `mesh` means all actors, and `none` sends no stacks.
   */
  readonly stacks?: StackPolicy
  /**
   * Absolute URLs of at most 16 modules that every actor of this tree imports before it starts, for example to register
   * a tracing SDK. Default none.
   */
  readonly preload?: readonly string[]
}

export const MESH_OPTIONS: OptionTypes<MeshOptions> = {
  name: option.checkedBy(checkActorName),
  ...JOIN_OPTIONS,
  identity: option.unlessFalsy(option.oneOf(['fresh', 'kept'])),
  listen: addressesType('listen'),
  announce: addressesType('announce'),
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
  preload: option.checkedBy(checkPreload),
  ...(Object.assign({}, ...FEATURES.map(({ options }) => options)) as OptionTypes<FeatureOptions>),
}

/** @throws InvalidArgument unless `urls` is a short list of absolute URLs */
function checkPreload(urls: readonly string[]): readonly string[] {
  if (!Array.isArray(urls) || urls.length > MAX_PRELOADED)
    throw new InvalidArgument(`preload must be a list of at most ${MAX_PRELOADED} URLs, got ${showGiven(urls)}`)
  for (const [i, url] of urls.entries())
    if (typeof url !== 'string' || url.length > MAX_PRELOAD_URL || !URL.canParse(url))
      throw new InvalidArgument(
        `preload[${i}] must be an absolute URL, such as import.meta.resolve('./otel.ts'), got ${showGiven(url)}`,
      )
  return [...urls]
}
