// The meaning of a store's query, for rows in memory. query-sql.ts says the same in SQL.
import { STORE_PAGE_BYTES } from './format.ts'
import type { FieldCondition, StoredFields, StoreQuery } from './store-queries.ts'
import type { StoredRow } from './store.ts'
import { compareText, isInRange } from './text-order.ts'

export type Position = NonNullable<StoreQuery['after']>
export type FoundRow = StoredRow & Pick<StoredFields, 'values'>
export type Selection = Pick<StoreQuery, 'from' | 'to' | 'where' | 'not'> & Partial<Pick<StoreQuery, 'order' | 'after'>>

export function isSelected(selection: Selection, row: Position): boolean {
  const { where, not = [], order = [], after } = selection
  if (!isInRange(row.path, selection) || (after !== undefined && compareRows(order, row, after) <= 0)) return false
  const isMet = (condition: FieldCondition): boolean => {
    const text = row.values[condition.field]!
    return 'in' in condition ? condition.in.includes(text) : isInRange(text, condition)
  }
  return where.every(isMet) && !not.some(isMet)
}

export function compareRows(order: StoreQuery['order'], a: Position, b: Position): number {
  for (const { field, isDescending } of order) {
    const difference = compareText(a.values[field]!, b.values[field]!)
    if (difference !== 0) return isDescending ? -difference : difference
  }
  return order.at(-1)?.isDescending === true ? compareText(b.path, a.path) : compareText(a.path, b.path)
}

/** The first rows, up to the limit or to the one that passes the size of a page. */
export function firstPage<Row extends Pick<StoredRow, 'state'>>(rows: readonly Row[], limit: number): Row[] {
  let [length, bytes] = [0, 0]
  while (length < Math.min(limit, rows.length) && bytes <= STORE_PAGE_BYTES) bytes += rows[length++]!.state.length
  return rows.slice(0, length)
}

/** Whether further rows may follow a page. */
export function isFullPage(rows: readonly Pick<StoredRow, 'state'>[], limit: number): boolean {
  return rows.length >= limit || rows.reduce((bytes, { state }) => bytes + state.length, 0) > STORE_PAGE_BYTES
}
