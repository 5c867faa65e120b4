import { isMultiaddr } from '@multiformats/multiaddr'
import { addressesType } from '../../discovery/seeds/address-options.ts'
import { InvalidArgument } from '../../node/errors/errors.ts'
import * as option from '../../node/input/option-types.ts'
import type { OptionType, OptionTypes } from '../../node/input/read-options.ts'
import type { Feature } from '../../nursery/runtime/feature.ts'
import { MAX_GATEWAY_CONNECTIONS } from './limits.ts'

/** Where a gateway accepts guests. */
export interface GatewayOptions {
  /** Addresses as for `listen`, such as `0.0.0.0:4002` or, for browsers, `ws://0.0.0.0:4003`. */
  readonly listen: string | readonly string[]
  /** The addresses to put in invitations, such as `wss://shop.example` behind a proxy. Default: those of `listen`. */
  readonly announce?: string | readonly string[] | undefined
}

/** Limits that all holders of one guest invitation share. */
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
