import type { GossipSub } from '@libp2p/gossipsub'
import { warnMissing } from './warn-missing.ts'

/** A root gets a copy of each message from `D` peers, and keeps that number between `Dlo` and `Dhi`. */
export const GOSSIP_DEGREES = {
  /** Gossipsub's defaults. */
  dense: { D: 6, Dlo: 4, Dhi: 12, Dout: 2, Dscore: 4, Dlazy: 6 },
  sparse: { D: 3, Dlo: 2, Dhi: 4, Dout: 1, Dscore: 2, Dlazy: 2 },
} as const

/** Sets the degrees of a running gossipsub, which applies them at its next heartbeat. Its types leave out its options. */
export function setGossipDegrees(gossip: GossipSub, kind: keyof typeof GOSSIP_DEGREES): void {
  const { opts } = gossip as { readonly opts?: { readonly Dhi?: unknown } }
  if (typeof opts?.Dhi === 'number') Object.assign(opts, GOSSIP_DEGREES[kind])
  else warnMissing('gossip.opts', 'gossip costs more in a large mesh')
}
