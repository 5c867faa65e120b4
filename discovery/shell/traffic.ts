/** Messages and bytes of discovery, since the actor started. */
export interface DiscoveryTraffic {
  /** Gossip from any origin. Bytes exclude gossipsub's overhead. */
  gossipReceived: number
  gossipReceivedBytes: number
  gossipSent: number
  gossipSentBytes: number
  /** On the streams to neighbours. */
  neighbourReceived: number
  neighbourReceivedBytes: number
  neighbourSent: number
  neighbourSentBytes: number
}

export function newTraffic(): DiscoveryTraffic {
  return {
    gossipReceived: 0,
    gossipReceivedBytes: 0,
    gossipSent: 0,
    gossipSentBytes: 0,
    neighbourReceived: 0,
    neighbourReceivedBytes: 0,
    neighbourSent: 0,
    neighbourSentBytes: 0,
  }
}
