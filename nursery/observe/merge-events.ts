import type { Target } from '../../rpc/caller/target.ts'
import { type Observed, timeOf } from '../events/observed.ts'

/** What one root remembers of the mesh, in the order in which it learnt of it. */
export interface News {
  readonly from: Target
  readonly items: readonly Observed[]
}

/**
 * What happened in a mesh and who tells it, by what some roots remember, the oldest first.
 *
 * The oldest one tells it unless it was called dead: it was frozen or cut off then, and has learnt late, or never, what happened
 * meanwhile. In its place the next one tells what was since it came itself.
 */
export function storyOf(news: readonly News[]): Map<Observed, Target> {
  const [oldest] = news
  if (oldest === undefined) return new Map()
  const teller = news.find(({ items }) => !items.some(isAccusation)) ?? oldest
  const [first] = teller.items
  const before = first === undefined ? oldest.items : oldest.items.filter((item) => timeOf(item) < timeOf(first))
  return new Map([
    ...before.map((item) => [item, oldest.from] as const),
    ...teller.items.map((item) => [item, teller.from] as const),
  ])
}

/** That who remembers it was called dead. */
function isAccusation(item: Observed): boolean {
  return 'discovery' in item && item.discovery.type === 'accused'
}
