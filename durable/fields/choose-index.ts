// Databases have no statistics on fields, so the index of a query is chosen here.
import type { Query } from './read-query.ts'

/** The index that narrows a query most, or else gives its order. Undefined if the order of keys is as good. */
export function chooseIndex(
  indexes: readonly (readonly string[])[],
  query: Pick<Query, 'kind' | 'prefix' | 'where' | 'order'>,
): readonly string[] | undefined {
  const scores = indexes.map((index) => scoreOf(index, query))
  const best = Math.max(0, ...scores)
  return best === 0 ? undefined : indexes[scores.indexOf(best)]
}

function scoreOf(index: readonly string[], { kind, prefix, where, order }: Parameters<typeof chooseIndex>[1]): number {
  const isFixed = (name: string): boolean => where.some((condition) => condition.field === name && 'in' in condition)
  const firstOpen = index.findIndex((name) => !isFixed(name))
  const open = firstOpen === -1 ? [] : index.slice(firstOpen)
  const narrowing = 2 * (index.length - open.length) + (where.some(({ field }) => field === open[0]) ? 1 : 0)
  // A prefix is likely to leave fewer rows to read than an index that only sorts.
  if (narrowing === 0 && (prefix !== `${kind}/` || order.length === 0)) return 0
  const sorted = order.map(({ field }) => field).filter((name) => !isFixed(name))
  const sorting = open.join() === sorted.join() ? 2 : open[0] === sorted[0] ? 1 : 0
  return 3 * narrowing + sorting
}
