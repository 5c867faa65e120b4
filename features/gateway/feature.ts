import type { Feature } from '../../nursery/runtime/feature.ts'
import { type GatewayConfig, type GatewayOptions, gatewayType } from './gateway-options.ts'

export interface GatewayFeatureOptions {
  /**
   * Accepts guests at these addresses, such as `0.0.0.0:4002`; default none. It needs a named mesh, and a machine has
   * one gateway for each. `invite` with `can` makes the invitations.
   */
  readonly gateway?: string | readonly string[] | GatewayOptions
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
  start: async ({ gateway: config }, { options: { files } }) =>
    config && files && (await import('./open-gateway.ts')).openGateway(config, files),
}
