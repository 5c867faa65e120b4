// Reads more from a store than one of its answers holds. Each function throws StoreFailed.
import { currentScope } from '../../node/scopes/cancel-scope.ts'
import { STORE_PAGE } from './format.ts'
import type { Store, StoredRow, StoreRequest, StoreResult, TimerEntry } from './store.ts'

/**
 * Yields timers in the order of `due`, in pages that are never empty. They are no snapshot: a timer that is postponed
 * meanwhile may come twice.
 */
export async function* duePages(
  store: Store,
  kinds: readonly string[],
  until: number,
  after?: Pick<TimerEntry, 'due' | 'id'>,
): AsyncGenerator<TimerEntry[], void> {
  if (kinds.length === 0) return
  for (let last = after; ;) {
    await currentScope().checkpoint()
    const page = await store.due(kinds, until, last)
    if (page.length > 0) yield page
    if (page.length < STORE_PAGE) return
    last = page.at(-1)
  }
}

/** Yields one result for each request, although a store may answer only the first ones. */
export async function* loadEach(store: Store, wanted: readonly StoreRequest[]): AsyncGenerator<StoreResult> {
  for (let at = 0; at < wanted.length;) {
    const results = await store.load(wanted.slice(at, at + STORE_PAGE))
    at += results.length
    yield* results
  }
}

/** Yields the rows under a prefix in the order of their paths, in pages that are never empty. @param after a path */
export async function* listPages(store: Store, prefix: string, after?: string): AsyncGenerator<StoredRow[], void> {
  let page = await store.list(prefix, after)
  while (page.length > 0) {
    yield page
    page = await store.list(prefix, page.at(-1)!.path)
  }
}
