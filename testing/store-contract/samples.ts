// The values that the contract's tests write, and the ways in which they read a store.
import assert from 'node:assert/strict'
import { randomInt, randomUUID } from 'node:crypto'
import { STORE_PAGE, STORE_PAGE_BYTES } from '../../durable/store/format.ts'
import type {
  Store,
  StoredReceipt,
  StoredRow,
  StoredTimer,
  StoreRequest,
  StoreResult,
  StoreWrite,
  TimerEntry,
} from '../../durable/store/store.ts'

/** Opens and closes further handles of a test's database. Those that stay open are closed after the test. */
interface Handles {
  readonly open: () => Promise<Store>
  readonly close: (store: Store) => Promise<void>
}

/** A test of an empty store. */
export type Law = (store: Store, handles: Handles) => Promise<void>

/** Later than every timer of the tests. */
const FAR_FUTURE = 5e12

export const range = (length: number): number[] => Array.from({ length }, (_, at) => at)
export const bytes = (text: string): Uint8Array => new TextEncoder().encode(text)
export const textOf = (data: Uint8Array | undefined): string | undefined => data && new TextDecoder().decode(data)
export const pathsOf = (rows: readonly { readonly path: string }[]): string[] => rows.map(({ path }) => path)
export const namesOf = (timers: readonly TimerEntry[]): string[] => timers.map(({ name }) => name)

/** By default it creates the row. */
export function write(path: string, fields: Partial<StoreWrite> = {}): StoreWrite {
  const nothing = { receipts: [], clearsTimers: false, deleteTimers: [], setTimers: [] }
  return { path, base: 0, rev: randomInt(1, 2 ** 47), version: 0, state: bytes(path), ...nothing, ...fields }
}

export function timer(path: string, name: string, fields: Partial<StoredTimer> = {}): StoredTimer {
  return { path, name, id: randomUUID(), due: 1, attempts: 0, error: '', body: bytes(name), ...fields }
}

export function receipt(id: string, expires: number = 2e12): StoredReceipt {
  return { id, expires, result: bytes(id) }
}

/** Drops the body, and any field that a store adds. */
export function entryOf({ path, name, id, due, attempts, error }: TimerEntry): TimerEntry {
  return { path, name, id, due, attempts, error }
}

/** Returns the paths that were applied, sorted, because a store may return them in any order. */
export async function commit(store: Store, ...writes: StoreWrite[]): Promise<string[]> {
  return (await store.commit(writes)).toSorted()
}

/** Asks again for what a store leaves out of its answer. */
export async function loadAll(store: Store, ...wanted: StoreRequest[]): Promise<StoreResult[]> {
  const results: StoreResult[] = []
  while (results.length < wanted.length) {
    const part = await store.load(wanted.slice(results.length))
    assert.ok(part.length > 0, 'load must answer at least one request')
    results.push(...part)
  }
  assert.equal(results.length, wanted.length, 'load must return at most one result for each request')
  return results
}

/** Reads page after page, and checks the bounds of each. */
export async function listAll(store: Store, prefix: string, after?: string): Promise<StoredRow[]> {
  const page = await store.list(prefix, after)
  if (page.length === 0) return []
  assert.ok(page.length <= STORE_PAGE, `a page of list has ${page.length} rows, and may have ${STORE_PAGE}`)
  const size = page.slice(0, -1).reduce((sum, { state }) => sum + state.length, 0)
  assert.ok(size <= STORE_PAGE_BYTES, 'a page of list must end with the row that passes 4 MiB')
  assert.ok(after === undefined || !pathsOf(page).includes(after), 'list must leave out the path `after`')
  return [...page, ...(await listAll(store, prefix, page.at(-1)!.path))]
}

/** The first timers and sends of these kinds, in the order of their times. */
export async function timersOf(store: Store, ...kinds: string[]): Promise<TimerEntry[]> {
  return (await store.due(kinds, FAR_FUTURE)).map(entryOf)
}
