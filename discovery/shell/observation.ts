import type { Ban } from '../records/ban.ts'
import type { Event } from '../core/state/effect.ts'

/** Events that originate outside the core. */
type ShellEvent =
  /** The first discovery stream to a neighbour opened, or the last one closed. */
  | { readonly type: 'linkUp' | 'linkDown'; readonly peerId: string }
  /** A peer violated the discovery or RPC protocol. */
  | { readonly type: 'breach'; readonly peerId: string; readonly why: string }
  /** A dialled root shares no secret with this actor, or is in another mesh. */
  | { readonly type: 'strange'; readonly peerId: string; readonly addrs: readonly string[] }
  | { readonly type: 'banned' | 'unbanned'; readonly ban: Ban }
  /** The secret of the mesh has changed. */
  | { readonly type: 'rotated'; readonly epoch: number; readonly by: { readonly id: string; readonly name: string } }

/** Any internal event of the discovery layer. */
export type Observation = Event | ShellEvent
