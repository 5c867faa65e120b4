import { handoffFilter, type SocketRouter } from '../../node/network/handoff/handoff-listener.ts'
import type { MeshSecrets } from '../../node/network/security/mesh-secrets.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import type { FeatureHooks } from '../../nursery/runtime/feature.ts'

/** Passes sockets that arrive at this root's port down to the descendants that they are meant for. */
export function handoff(secrets: MeshSecrets): FeatureHooks {
  let runtime: ActorRuntime | undefined
  const route: SocketRouter = async (peer, socket) => {
    if (runtime === undefined) return false
    // A portal to a new grandchild can reach the dialler before its record reaches this root.
    await runtime.discovery.whenRegistered(peer)
    return runtime.carriers.passSocket?.(socket, routeTo(peer, runtime)) ?? false
  }
  return {
    network: { inboundFilter: handoffFilter(secrets, route) },
    beforeJoin: (started) => {
      runtime = started
    },
  }
}

/** The peer ids from a child of this root down to an actor; empty if the actor is not a descendant. */
function routeTo(peer: string, { discovery, self }: ActorRuntime): string[] {
  const route: string[] = []
  for (let id: string | undefined = peer; id !== self.id; id = discovery.state.registry.get(id)?.parent) {
    if (id === undefined || route.includes(id)) return []
    route.unshift(id)
  }
  return route
}
