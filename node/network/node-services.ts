import type { GossipSub } from '@libp2p/gossipsub'
import type { InnerParts } from './connections/dialling.ts'
import type { HostOptions } from './host-options.ts'
import type { Introductions } from './connections/gossip-peers.ts'
import type { ServiceMakers } from './libp2p-node.ts'

/** What an actor's node does beside connecting. */
export interface Services {
  parts: InnerParts
  gossip?: GossipSub
  introductions?: Introductions
}

/** What the options ask for. */
export async function servicesOf({ relays, gossips = true }: HostOptions): Promise<ServiceMakers> {
  return {
    ...(relays === undefined || relays === false
      ? {}
      : { relay: (await import('./libp2p-internals/circuit-relay.ts')).relayService() }),
    // Few actors do, and each start would load it.
    ...(gossips ? (await import('./gossip-services.ts')).gossipServices() : {}),
  } as ServiceMakers
}
