// An index may narrow a query without giving the order of keys. Each page would then sort all remaining matches, and a
// whole list would take quadratic time. So a page reads the rows by key where that is less work.
import { hash } from 'node:crypto'
import { setNewest } from '../../node/async/bounded.ts'
import { givesOrder } from '../store/index-use.ts'
import { isFullPage } from '../store/match-rows.ts'
import type { StoreQuery } from '../store/store-queries.ts'
import type { FieldStore, Store } from '../store/store.ts'

/** Until the matches are counted, a page may read this many rows by key for each result. */
const FIRST_ROWS_PER_RESULT = 4
/** A sample of this share of a page shows whether the matches are dense enough. */
const SAMPLE_SHARE = 0.02
const COUNT_KEPT_MS = 60_000
const MAX_KEPT_COUNTS = 1_000

type StorePage = Awaited<ReturnType<FieldStore['queryByFields']>>

/** The numbers of matches of recent long lists. They choose a plan, and never change an answer. */
const counts = new Map<string, { readonly matches: number; readonly at: number }>()

/** Like the store's `queryByFields`. @throws StoreFailed */
export async function readPage(store: Store, query: StoreQuery): Promise<StorePage> {
  const { index, order, after, limit } = query
  const sortsByKey = index !== undefined && order.length === 0 && !givesOrder(index, query)
  if (!sortsByKey) return await store.queryByFields!(query)

  const list = hash('sha256', JSON.stringify([store.id, query.from, query.to, query.where]))
  const matches = keptCount(list)
  const byKeys = await tryByKeys(store, query, matches ?? FIRST_ROWS_PER_RESULT * limit)
  if (byKeys !== undefined) return byKeys
  const sorted = await store.queryByFields!(query)
  // Most lists end with their first page, and a count would not pay.
  if (after !== undefined && matches === undefined && isFullPage(sorted.rows, limit))
    await keepCount(store, query, list)
  return sorted
}

/** Returns a full page if the next `maxScanned` rows have one. */
async function tryByKeys(store: Store, query: StoreQuery, maxScanned: number): Promise<StorePage | undefined> {
  const read = async (share: number): Promise<StorePage | undefined> => {
    const limit = Math.ceil(share * query.limit)
    const page = await store.queryByFields!({
      ...query,
      index: undefined,
      limit,
      maxScanned: Math.ceil(share * maxScanned),
    })
    return isFullPage(page.rows, limit) ? page : undefined
  }
  const sample = await read(SAMPLE_SHARE)
  return sample === undefined ? undefined : await read(1)
}

function keptCount(list: string): number | undefined {
  const kept = counts.get(list)
  return kept !== undefined && performance.now() - kept.at < COUNT_KEPT_MS ? kept.matches : undefined
}

/** Counts the rows that the index selects. A sort reads them all, also those that other conditions leave out. */
async function keepCount(store: Store, query: StoreQuery, list: string): Promise<void> {
  const { kind, from, to, version, index, acceptsAnyVersion } = query
  const where = query.where.filter(({ field }) => index!.includes(field))
  const { count } = await store.countByFields!({ kind, from, to, where, version, index, acceptsAnyVersion })
  setNewest(counts, list, { matches: count, at: performance.now() }, MAX_KEPT_COUNTS)
}
