const MESSAGE = 'a different peer of this mesh answers at this address: it may have restarted with a new identity'

/** Rethrows a Noise handshake that had the right secret and the wrong peer, so that {@link isWrongPeer} recognises it. */
export function throwIfWrongPeer(cause: unknown): void {
  if (cause instanceof Error && isWrongPeer(cause)) throw new Error(MESSAGE, { cause })
}

/** Whether a dial reached a peer with another id. libp2p keeps only the message of an error in a handshake. */
export function isWrongPeer({ name, message }: Error): boolean {
  return name === 'UnexpectedPeerError' || message === MESSAGE
}
