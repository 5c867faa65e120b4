import { isMultiaddr } from '@multiformats/multiaddr'
import { addressesType } from '../../discovery/seeds/address-options.ts'
import { InvalidArgument } from '../../node/errors/errors.ts'
import * as option from '../../node/input/option-types.ts'
import type { OptionType, OptionTypes } from '../../node/input/read-options.ts'
import type { Feature } from '../../nursery/runtime/feature.ts'
import { MAX_GATEWAY_CONNECTIONS } from './limits.ts'

/**
 * Where a gateway accepts guests.
 *
 * A machine can have one gateway for each mesh, and only the operating system user who runs it can make its
 * invitations. Give it a fixed port. To reach trees that require grants, its root needs grants of its own.
 *
 * A guest differs from a member in these ways:
 *
 * - Without the right `see`, a guest finds only the actors that it may call, and sees their names, tags, groups and
 *   versions. With `see`, it finds all actors and their addresses.
 * - The rights `logs`, `level`, `end` and `chaos` work only together with `see`.
 * - A guest cannot have `spawn`, `code`, `deploy` or `debug`, because code that it ran on a member could read the
 *   secret.
 * - Members cannot call a guest, and a guest cannot pass portals to them.
 * - Claims, the arbiter, grants, and options such as `listen` and `on` fail with `ONLY_A_GUEST`.
 * - Errors from other actors have no stack traces.
 * - If the gateway is lost, running calls and subscriptions throw `ActorDied`. That takes up to a minute if the gateway
 *   only falls silent. When it is back, portals work again, but you must subscribe again.
 * - Its `NotGranted` is not wrapped in a `RemoteActorError`, because the request has reached no actor.
 * - `greenroom join` saves its invitation on the machine. The option `join` and `GREENROOM_JOIN` do not.
 * - An invited page encrypts its traffic itself, so a proxy cannot read it.
 *
 * When an invitation expires or is revoked, the guest's running calls are cancelled and throw `NotGranted`. Five
 * seconds later the guest is disconnected, and from then on it gets `INVITATION_REFUSED`.
 *
 * Invitations and revocations survive a restart of the gateway, and a rotation of the mesh secret. `revoke` needs the
 * gateway to be running. While it is stopped, you can revoke an invitation by deleting its file, `gateway/<id>.json`.
 *
 * A gateway's history records invitations, revocations, connections, refusals, and each use of the rights `end`,
 * `level` and `chaos`.
 */
export interface GatewayOptions {
  /** Addresses as for `listen`, such as `0.0.0.0:4002` or, for browsers, `ws://0.0.0.0:4003`. */
  readonly listen: string | readonly string[]
  /** The addresses to put in invitations, such as `wss://shop.example` behind a proxy. Default: those of `listen`. */
  readonly announce?: string | readonly string[] | undefined
}

/**
 * Limits that all holders of one guest invitation share.
 *
 * A further connection gets `GATEWAY_BUSY`. A page's call of an entity waits its turn. Beside the running calls, 8,192
 * may wait in a queue, and their arguments may take a fifth of the gateway's heap. Beyond that, a call throws
 * `LimitExceeded`.
 */
export interface GuestLimits {
  /** Connections at a time, 1 to 16,384; default 256. Each actor, command or page has one. */
  readonly maxConnections?: number | undefined
  /** Calls and streams at a time, 1 to 65,536; default 1,024. Subscriptions and watches each have as many again. Further ones throw `LimitExceeded`. */
  readonly maxCalls?: number | undefined
  /** Bytes a second in both directions together, at least 65,536; default 64 MiB. Faster traffic is slowed. */
  readonly maxBytesPerSecond?: number | undefined
}

export const GUEST_LIMITS: OptionTypes<GuestLimits> = {
  maxConnections: option.integer(1, MAX_GATEWAY_CONNECTIONS),
  maxCalls: option.integer(1, 65_536),
  maxBytesPerSecond: option.integer(65_536, Number.MAX_SAFE_INTEGER),
}

export interface GatewayFeatureOptions {
  /**
   * Accepts guests at these addresses, such as `0.0.0.0:4002`; default none. It needs a named mesh, and a machine has
   * one gateway for each. `invite` with `can` makes the invitations.
   */
  readonly gateway?: string | readonly string[] | GatewayOptions
}

/** The checked form of the `gateway` option. */
export interface GatewayConfig {
  readonly listen: readonly string[]
  readonly announce?: readonly string[] | undefined
}

export const gatewayType: OptionType<GatewayConfig> = (value, path) => {
  const types = { listen: addressesType('listen'), announce: addressesType('announce') }
  const isNested = typeof value === 'object' && !Array.isArray(value) && !isMultiaddr(value)
  const { listen = [], announce }: Partial<GatewayConfig> = isNested
    ? option.nested<Partial<GatewayConfig>>(types)(value, path)
    : { listen: types.listen(value, path) }
  if (listen.length === 0) throw new InvalidArgument(`${path} needs an address to listen on, such as '0.0.0.0:4002'`)
  return { listen, announce }
}

export interface GatewaySettings {
  readonly gateway?: GatewayConfig | undefined
}

/** Accepts guests at a root. */
export const gateway: Feature<GatewayFeatureOptions, GatewaySettings> = {
  options: { gateway: gatewayType },
  configure(options, root) {
    if (options.gateway === undefined) return {}
    root.refuseInGuest('gateway')
    root.requireNamedMesh('gateway', 'a gateway needs')
    return { gateway: gatewayType(options.gateway, 'gateway') }
  },
  async start({ gateway: config }, { options: { files } }) {
    if (config === undefined || files === undefined) return undefined
    const { openGateway } = await import('./open-gateway.ts')
    return openGateway(config, files)
  },
}
