import { GreenroomError, InvalidArgument } from '../../node/errors/errors.ts'
import { readEnvSwitch } from '../../node/input/environment.ts'
import { isHostAddress } from '../../node/input/is-host-address.ts'
import * as option from '../../node/input/option-types.ts'
import * as v from '../../node/input/shapes.ts'
import type { ActorSpec } from '../../nursery/process/actor-spec.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { type Feature, settingsOf, type StartingActor } from '../../nursery/runtime/feature.ts'
import { LazyState } from '../../nursery/runtime/runtime-state.ts'
import { serveWith } from '../../rpc/functions/define-builtin.ts'
import { isOwnFile } from '../../rpc/functions/exposed.ts'
import { CODE_OFFER, CODE_PLAN, CODE_PUT } from './builtins.ts'
import { CODE_GROUP, codeHosts, codeStoreOf } from './code-host.ts'
import type { Shipper } from './shipper.ts'
import { projectShape, versionShape } from './shipped-shapes.ts'
import type { Shipped, ShippedOrder } from './shipped.ts'
import type { CodeReceiver } from './transfer/receiver.ts'

/** Default `cacheMb`. @limit Option */
const CODE_CACHE_MB = 2_048
/** Highest `cacheMb`. @limit Option */
const CODE_CACHE_BOUND_MB = 1_048_576

/** Options for `allowCode`. */
export interface CodeOptions {
  /**
   * Size of the code cache in MiB, 1 to 1,048,576. The least recently used versions are removed first. Default 2,048.
   */
  readonly cacheMb?: number
  /**
   * The IP address or DNS name at which `greenroom proxy` reaches this host's deployments, such as `'10.0.0.5'`.
   * Default: an address at which the proxy reaches this root, a private one if possible.
   */
  readonly proxyAddress?: string
}

export interface CodeFeatureOptions {
  /**
   * Sends this program's source and packages to the hosts of its actors and pools. They then run only under roots with
   * `allowCode`. Any member of the mesh can pose as such a root and read the code. Default `GREENROOM_SHIP`, or else
   * false.
   *
   * With `ship`, actors and pools that have `on` run only under roots with `allowCode`. They never fall back to code
   * that is installed on a host. The exception is a module that you name by a string, which is still looked up on the
   * host.
   *
   * A shipped actor passes its own version on to the actors that it starts, on any host.
   */
  readonly ship?: boolean
  /**
   * Accepts shipped code and deployments, and so lets other members run any code as this user. It implies `allowSpawn`
   * and needs a named mesh. Only one root of a mesh on each machine can have it. Default false.
   */
  readonly allowCode?: boolean | CodeOptions
}

/** The setting of hosting that the code store needs. Hosting imports this feature, so its settings extend this type. */
export interface HostingDirectory {
  readonly hosting?: { readonly directory: string } | undefined
}

interface CodeSettings extends HostingDirectory {
  readonly ship?: boolean | undefined
  readonly shipped?: Shipped | undefined
  /** Set in a root with `allowCode`. */
  readonly codeCacheMb?: number | undefined
  readonly proxyAddress?: string | undefined
}

const codeOptions = option.nested<CodeOptions>({
  cacheMb: option.integer(1, CODE_CACHE_BOUND_MB),
  proxyAddress(value, path) {
    if (isHostAddress(value)) return value
    throw new InvalidArgument(`${path} must be an IP address or a DNS name without a port, such as '10.0.0.5'`)
  },
})

const shippedOrder: v.Shape<ShippedOrder> = v.object({
  version: versionShape,
  project: projectShape,
  sentWith: v.optional(v.pattern('versions', /^[ -~]{1,100}$/)),
})

const shippers = new LazyState<Shipper, [Shipped | undefined]>(async () => (await import('./shipper.ts')).Shipper)

/** Sends a program's code to the hosts of its actors, and stores it there. */
export const code: Feature<CodeFeatureOptions, CodeSettings, { readonly shipped?: ShippedOrder }> = {
  options: {
    ship: option.boolean,
    allowCode: (value, path) => (typeof value === 'object' ? codeOptions : option.boolean)(value, path),
  },
  configure({ ship = readEnvSwitch('GREENROOM_SHIP') === 'on', allowCode = false }, root) {
    if (allowCode === false) return { ship }
    root.refuseInGuest('allowCode')
    root.requireNamedMesh('allowCode', 'shipped code needs')
    const { cacheMb = CODE_CACHE_MB, proxyAddress }: CodeOptions = allowCode === true ? {} : allowCode
    return { ship, codeCacheMb: cacheMb, proxyAddress }
  },
  inherit({ ship, shipped }, runtime, sent) {
    if (sent === undefined) return { ship, shipped }
    return { shipped: sent.shipped && { ...sent.shipped, store: codeStoreOf(runtime)!.folder } }
  },
  placement: {
    narrow(hosts, modules, runtime) {
      if (!shipsCode(runtime, modules)) return hosts
      return {
        matches: (record) => record.meta.groups?.includes(CODE_GROUP) === true && hosts.matches(record),
        words: `${hosts.words} that accepts shipped code (greenroom up --allow-code)`,
        narrowed: {
          from: hosts.narrowed?.from ?? hosts,
          lack: "accepts no shipped code: start it with 'greenroom up --allow-code'",
        },
      }
    },
    prepare(attempt, runtime) {
      if (!shipsCode(runtime, attempt.spec.modules)) return undefined
      const { shipped } = settingsOf(runtime, code)
      return shippers.load(runtime, shipped).then(async (shipper) => await shipper.ship(attempt))
    },
    read: (order) =>
      order.shipped === undefined ? {} : { shipped: v.read(shippedOrder, order.shipped, (why) => new TypeError(why)) },
  },
  builtins: [
    serveWith(receiverOf, CODE_OFFER, (receiver, ...call) => receiver.offer(...call)),
    serveWith(receiverOf, CODE_PLAN, (receiver, ...call) => receiver.plan(...call)),
    serveWith(receiverOf, CODE_PUT, (receiver, ...call) => receiver.put(...call)),
  ],
  async start({ shipped, codeCacheMb, hosting }, actor) {
    if (shipped !== undefined) (await import('./user-paths.ts')).showUserPathsInStacks(shipped)
    if (codeCacheMb === undefined) return undefined
    const { acceptCode } = await import('./accept-code.ts')
    // `allowCode` implies hosting.
    return await acceptCode(codeCacheMb, hosting!.directory, actor)
  },
  vitals(runtime) {
    const { shipped } = settingsOf(runtime, code)
    return shipped && Promise.resolve({ code: shipped.version })
  },
  spawned: ({ shipped }) => shipped && { code: shipped.version },
  bootFailed: async ({ shipped }, failure) =>
    shipped === undefined ? failure : (await import('./user-paths.ts')).explainBootFailure(shipped, failure),
}

/** Whether this actor is a root with `allowCode`. */
export function acceptsCode(actor: StartingActor): boolean {
  return settingsOf(actor, code).codeCacheMb !== undefined
}

/** Whether this actor sends code along when it places an actor with these modules. */
export function shipsCode(runtime: ActorRuntime, modules: ActorSpec['modules']): boolean {
  const { ship, shipped } = settingsOf(runtime, code)
  return (ship === true || shipped !== undefined) && modules.some(isOwnFile)
}

function receiverOf(runtime: ActorRuntime): CodeReceiver {
  const host = codeHosts.of(runtime)
  if (host !== undefined) return host.receiver
  throw new GreenroomError('CODE_REFUSED', `${runtime.self.name} accepts no code: start it with --allow-code`)
}
