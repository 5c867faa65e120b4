import { STORE_PAGE } from './format.ts'
import type { Store, StoreRequest, StoreResult } from './store.ts'

/** Yields one result for each request, although a store may answer only the first ones. */
export async function* loadEach(store: Store, wanted: readonly StoreRequest[]): AsyncGenerator<StoreResult> {
  for (let at = 0; at < wanted.length;) {
    const results = await store.load(wanted.slice(at, at + STORE_PAGE))
    at += results.length
    yield* results
  }
}
