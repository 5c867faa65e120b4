// Databases have no statistics on fields, so the index of a query is chosen here.
import { STARTED_STATUSES } from '../kind/run-state.ts'
import { fixedFields, isSharedIndex, listedValues } from '../store/index-use.ts'
import type { Query } from './read-query.ts'

type Shape = Pick<Query, 'kind' | 'prefix' | 'where' | 'order'>

/** The index that narrows a query most, or else gives its order. Undefined if the order of keys is as good. */
export function chooseIndex(indexes: readonly (readonly string[])[], query: Shape): readonly string[] | undefined {
  const scores = indexes.map((index) => scoreOf(index, query))
  const best = Math.max(0, ...scores)
  return best === 0 ? undefined : indexes[scores.indexOf(best)]
}

function scoreOf(index: readonly string[], query: Shape): number {
  const { kind, prefix, where, order } = query
  const fixed = fixedFields(index, query)
  const open = index.slice(fixed.length)
  const selective = fixed.length - (listsAllStatuses(index, query) ? 1 : 0)
  const narrowing = 2 * selective + (where.some(({ field }) => field === open[0]) ? 1 : 0)
  // A prefix is likely to leave fewer rows to read than an index that only sorts.
  if (narrowing === 0 && (prefix !== `${kind}/` || order.length === 0)) return 0
  const sorted = order.map(({ field }) => field).filter((name) => listedValues(query, name) === undefined)
  const sorting = open.join() === sorted.join() ? 2 : open[0] === sorted[0] ? 1 : 0
  return 3 * narrowing + sorting
}

/** Whether a query lists every status, as a query of runs does by default. That condition narrows nothing. */
function listsAllStatuses(index: readonly string[], query: Shape): boolean {
  return (
    isSharedIndex(index) && index[0] === 'status' && listedValues(query, 'status')?.length === STARTED_STATUSES.length
  )
}
