import { hash } from 'node:crypto'
import { gossipsub } from '@libp2p/gossipsub'
import { identify } from '@libp2p/identify'
import { type IntroductionComponents, Introductions } from './connections/gossip-peers.ts'

/**
 * Bytes of a gossip message, generously: discovery sends a quarter of it at most. What arrives above twice this ends
 * the stream.
 */
export const MAX_GOSSIP_BYTES = 1024 * 1024
/** What gossipsub speaks, the latest version first. */
const GOSSIP_PROTOCOLS = ['/meshsub/1.2.0', '/meshsub/1.1.0', '/meshsub/1.0.0']

/** What a root gossips with; the score is lifted that punishes peers which share an address. */
export function gossipServices(): object {
  return {
    // Gossip asks for it; nobody is identified, neighbours are introduced.
    identify: identify({ runOnConnectionOpen: false }),
    introductions: (components: IntroductionComponents) => new Introductions(components, GOSSIP_PROTOCOLS),
    gossip: gossipsub({
      globalSignaturePolicy: 'StrictNoSign',
      msgIdFn: (message) => hash('sha256', message.data, 'buffer'),
      allowPublishToZeroTopicPeers: true,
      ignoreDuplicatePublishError: true,
      scoreParams: { IPColocationFactorWeight: 0 },
      maxInboundDataLength: MAX_GOSSIP_BYTES * 2,
    }),
  }
}
