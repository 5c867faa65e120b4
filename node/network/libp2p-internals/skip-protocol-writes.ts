import type { Peer, PeerId, PeerStore } from '@libp2p/interface'

const OWN = /^\/(greenroom|meshsub)\//

type Merge = (peer: PeerId, data: Parameters<PeerStore['merge']>[1], options?: object) => Promise<Peer | undefined>

/**
 * Skips peer store writes for the protocols of greenroom and of its gossip. libp2p delays each new stream for such a write
 * on both sides, and nothing reads the result.
 */
export function skipProtocolWrites(store: PeerStore): void {
  const merge: Merge = store.merge.bind(store)
  ;(store as { merge: Merge }).merge = async (peer, data, options) =>
    isOwnProtocol(data) ? undefined : await merge(peer, data, options)
}

function isOwnProtocol({ protocols, ...others }: Parameters<PeerStore['merge']>[1]): boolean {
  if (protocols === undefined || Object.keys(others).length > 0) return false
  for (const protocol of protocols) if (!OWN.test(protocol)) return false
  return true
}
