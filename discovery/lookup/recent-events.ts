import { Ring } from '../../node/async/ring.ts'
import type { Discovery, Observation } from '../shell/discovery.ts'
import { type DiscoveryEvent, onDiscoveryEvent } from './events.ts'

/** Discovery events kept per root. @limit Observing */
export const MAX_KEPT_NEWS = 128

/** Mesh-wide events only. Events of child actors are kept by their parents, in more detail. */
const KEPT_TYPES: ReadonlySet<Observation['type']> = new Set<Observation['type']>([
  'up',
  'down',
  'joined',
  'arbiter',
  'stands',
  'suspected',
  'refuted',
  'accused',
  'banned',
  'unbanned',
  'rotated',
  'conflict',
])

/** Keeps the latest events about roots, elections and suspicions for observers that connect later. */
export function keepRecentEvents(discovery: Discovery): { recent(): readonly DiscoveryEvent[] } {
  const kept = new Ring<DiscoveryEvent>({ maxItems: MAX_KEPT_NEWS })
  onDiscoveryEvent(
    discovery,
    (event) => kept.push(event),
    (observed) => KEPT_TYPES.has(observed.type) && !('record' in observed && observed.record?.parent !== undefined),
  )
  return { recent: () => kept.toArray() }
}
