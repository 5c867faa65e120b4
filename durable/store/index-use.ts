// How a query can use an index, in any database.
import type { StoreQuery } from './store-queries.ts'

/** Every workflow has these. The built-in stores keep each once for all kinds, because each index slows all writes. */
export const RUN_INDEXES = [
  ['status', 'startedAt'],
  ['group', 'ticket'],
]

/** The combinations of `in` values that a query reads from an index in order. With more, it sorts its matches. @limit Internal */
const MAX_INDEX_RANGES = 32

type Shape = Pick<StoreQuery, 'where' | 'order'>

/** Whether all kinds share an index. An empty list stands for the index of the fields' versions. */
export function isSharedIndex(index: readonly string[]): boolean {
  return index.length === 0 || RUN_INDEXES.some((shared) => shared.join() === index.join())
}

/** The values that a query allows for a field, if it lists them. */
export function listedValues({ where }: Pick<Shape, 'where'>, field: string): readonly string[] | undefined {
  for (const condition of where) if (condition.field === field && 'in' in condition) return condition.in
  return undefined
}

/** The first fields of an index, as far as the query lists their values. */
export function fixedFields(index: readonly string[], query: Shape): readonly string[] {
  const firstOpen = index.findIndex((field) => listedValues(query, field) === undefined)
  return firstOpen === -1 ? index : index.slice(0, firstOpen)
}

/** Whether a page can be read from an index without sorting all matches. */
export function givesOrder(index: readonly string[], query: Shape): boolean {
  const fixed = fixedFields(index, query)
  const ranges = fixed.reduce((product, field) => product * listedValues(query, field)!.length, 1)
  const sorted = query.order.find(({ field }) => !fixed.includes(field))
  return ranges > 0 && ranges <= MAX_INDEX_RANGES && index[fixed.length] === sorted?.field
}

/** Returns one query for each combination of `in` values. An index is in order only within one of them. */
export function splitByValues(query: StoreQuery): StoreQuery[] {
  const { index } = query
  if (index === undefined || !givesOrder(index, query)) return [query]
  let parts = [query]
  for (const field of fixedFields(index, query)) {
    const values = listedValues(query, field)!
    const withValue = (part: StoreQuery, value: string): StoreQuery => ({
      ...part,
      where: part.where.map((one) =>
        one.field === field && 'in' in one && one.in === values ? { field, in: [value] } : one,
      ),
    })
    if (values.length > 1) parts = parts.flatMap((part) => [...new Set(values)].map((value) => withValue(part, value)))
  }
  return parts
}
