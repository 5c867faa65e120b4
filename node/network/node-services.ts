import type { GossipSub } from '@libp2p/gossipsub'
import type { InnerParts } from './connections/dialling.ts'
import type { HostOptions } from './host-options.ts'
import type { Introductions } from './connections/gossip-peers.ts'
import type { ServiceMakers } from './libp2p-node.ts'

/** The services of an actor's libp2p node. */
export interface Services {
  parts: InnerParts
  gossip?: GossipSub
  introductions?: Introductions
}

/** Loads the optional services that the options enable. */
export async function servicesOf({ relays, gossips = true }: HostOptions): Promise<ServiceMakers> {
  return {
    ...(relays === undefined || relays === false
      ? {}
      : { relay: (await import('./libp2p-internals/circuit-relay.ts')).relayService() }),
    // Only roots gossip, so other actors skip this import.
    ...(gossips ? (await import('./gossip-services.ts')).gossipServices() : {}),
  } as ServiceMakers
}
