import type { GossipSub } from '@libp2p/gossipsub'
import type { Stream } from '@libp2p/interface'
import { warnMissing } from './warn-missing.ts'

export type GossipStreams = Map<string, { readonly rawStream: Stream; close(): Promise<void> }>

/** Gossipsub's outbound streams by peer id, which its types leave out. */
export function outboundStreamsOf(gossip: GossipSub): GossipStreams | undefined {
  const { streamsOutbound } = gossip as { readonly streamsOutbound?: GossipStreams }
  if (streamsOutbound instanceof Map) return streamsOutbound
  warnMissing('gossip.streamsOutbound', 'duplicate connections between roots stay open')
  return undefined
}
