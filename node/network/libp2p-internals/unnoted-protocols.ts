import type { Peer, PeerId, PeerStore } from '@libp2p/interface'

/** What the ids of this project's protocols begin with. */
const OWN = '/greenroom/'

type Merge = (peer: PeerId, data: Parameters<PeerStore['merge']>[1], options?: object) => Promise<Peer | undefined>

/**
 * Spares the peer store a note of each protocol of this project that somebody speaks: libp2p makes one on both sides for every
 * stream that is opened, which waits for it, and nobody reads it.
 */
export function leaveUnnoted(store: PeerStore): void {
  const merge: Merge = store.merge.bind(store)
  ;(store as { merge: Merge }).merge = async (peer, data, options) =>
    isOwnProtocol(data) ? undefined : await merge(peer, data, options)
}

function isOwnProtocol({ protocols, ...others }: Parameters<PeerStore['merge']>[1]): boolean {
  if (protocols === undefined || Object.keys(others).length > 0) return false
  for (const protocol of protocols) if (!protocol.startsWith(OWN)) return false
  return true
}
