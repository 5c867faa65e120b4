import { GreenroomError } from '../../node/errors/errors.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import type { Feature, FeatureHooks } from '../../nursery/runtime/feature.ts'
import { RuntimeState } from '../../nursery/runtime/runtime-state.ts'
import type { GatewayLink } from './gateway-link.ts'
import type { GuestBoot } from './guest-actor.ts'

export interface GuestSettings {
  /** The invitation, if the actor's tree is a guest of a mesh. A root gets it from its `join` option. */
  readonly guest?: string | undefined
}

const links = new RuntimeState<GatewayLink>()

/** An actor's connection to the gateway, if it is a guest. */
export function gatewayLinkOf(runtime: ActorRuntime): GatewayLink | undefined {
  return links.of(runtime)
}

/** Uses a mesh through its gateway, without being a member. */
export const guest: Feature<object, GuestSettings> = {
  inherit: (own) => ({ guest: own.guest }),
  placement: {
    check(runtime) {
      if (links.of(runtime) !== undefined)
        throw new GreenroomError(
          'ONLY_A_GUEST',
          "a guest cannot start actors on other hosts: leave out 'on', or ask for a member's invitation",
        )
    },
  },
  start: (settings) => settings.guest !== undefined && guestHooks(settings.guest),
}

function guestHooks(invitation: string): FeatureHooks {
  let booted: GuestBoot
  return {
    async afterServe(rpc, actor) {
      booted = await (await import('./guest-actor.ts')).bootGuest(invitation, actor, rpc)
      return booted.rpc
    },
    onDiscovery: (discovery) => booted.attach(discovery),
    attach: (runtime) => links.set(runtime, booted.link),
  }
}
