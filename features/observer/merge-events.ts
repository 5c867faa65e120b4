import type { Target } from '../../rpc/caller/target.ts'
import { type Observed, timeOf } from '../../nursery/events/observed.ts'

/** One root's discovery history, in order of arrival. */
export interface DiscoveryHistory {
  readonly from: Target
  readonly items: readonly Observed[]
}

/**
 * Merges the discovery histories of several roots, given oldest root first. Maps each event to its source.
 *
 * The oldest root that was never declared dead is preferred, because a frozen or partitioned root sees events late or
 * never. Events from before the preferred root's history come from the oldest root.
 */
export function mergeEvents(histories: readonly DiscoveryHistory[]): Map<Observed, Target> {
  const [oldest] = histories
  if (oldest === undefined) return new Map()
  const preferred = histories.find(({ items }) => !items.some(isAccusation)) ?? oldest
  const [first] = preferred.items
  const before = first === undefined ? oldest.items : oldest.items.filter((item) => timeOf(item) < timeOf(first))
  return new Map([
    ...before.map((item) => [item, oldest.from] as const),
    ...preferred.items.map((item) => [item, preferred.from] as const),
  ])
}

/** Whether the item says that its own root was declared dead. */
function isAccusation(item: Observed): boolean {
  return 'discovery' in item && item.discovery.type === 'accused'
}
