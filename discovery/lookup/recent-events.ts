import type { Discovery } from '../shell/discovery.ts'
import { type DiscoveryEvent, onDiscoveryEvent } from './events.ts'
import type { Observation } from '../shell/observation.ts'

/** What a root remembers of what it has learnt of its mesh: the latest of it. */
export const MAX_KEPT_NEWS = 128

/** What concerns the mesh as a whole: of actors below a root, who has started them remembers more. */
const NEWS: ReadonlySet<Observation['type']> = new Set<Observation['type']>([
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

/** Remembers, for as long as the actor lives, which roots came and went, who ruled and who was suspected, for who asks later. */
export function keepNews(discovery: Discovery): { recent(): readonly DiscoveryEvent[] } {
  const kept: DiscoveryEvent[] = []
  onDiscoveryEvent(
    discovery,
    (event) => {
      kept.push(event)
      if (kept.length > MAX_KEPT_NEWS) kept.shift()
    },
    (observed) => NEWS.has(observed.type) && !('record' in observed && observed.record?.parent !== undefined),
  )
  return { recent: () => [...kept] }
}
