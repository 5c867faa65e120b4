import type { Libp2p, PeerId } from '@libp2p/interface'

/**
 * Deletes each peer from libp2p's peer store when its last connection closes.
 *
 * The store would keep about 20 KB per peer for ever, because each small entry pins a slab of Node's buffer pool. Our
 * dials supply their own addresses.
 */
export function forgetGonePeers(node: Libp2p): void {
  node.addEventListener('peer:disconnect', ({ detail }) => forgetIfGone(node, detail))
}

/** Deletes a peer unless it is connected, for example after a failed dial. */
export function forgetIfGone(node: Libp2p, peer: PeerId): void {
  // Run after the other disconnect listeners, which may write to the store.
  setImmediate(() => {
    if (node.getConnections(peer).length === 0) node.peerStore.delete(peer).catch(() => {})
  })
}
