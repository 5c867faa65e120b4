/** Messages and bytes of discovery, since the actor started. */
export function newTraffic() {
  return {
    /** Gossip from any origin. Bytes exclude gossipsub's overhead. */
    gossipReceived: 0,
    gossipReceivedBytes: 0,
    gossipSent: 0,
    gossipSentBytes: 0,
    /** On the streams to neighbours. */
    neighbourReceived: 0,
    neighbourReceivedBytes: 0,
    neighbourSent: 0,
    neighbourSentBytes: 0,
  }
}

export type DiscoveryTraffic = ReturnType<typeof newTraffic>
