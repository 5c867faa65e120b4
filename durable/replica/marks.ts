// A mark is an empty receipt under a replica's own path. It tests a store with what every store can do, and is purged
// like any other receipt.
import { randomUUID } from 'node:crypto'
import { wallTime } from '../../node/scopes/clock.ts'
import { OWN_PREFIX } from '../store/format.ts'
import { type Store, StoreFailed } from '../store/store.ts'

/** Far longer than any check takes. */
const MARK_MS = 60_000

/** Writes a new mark, and returns its id. @param owner a replica's peer id @throws StoreFailed */
export async function writeMark(store: Store, owner: string): Promise<string> {
  const expires = Math.max(Math.ceil(wallTime()), await readPurged(store)) + MARK_MS
  const id = await tryMark(store, owner, expires)
  if (id !== undefined) return id
  throw new StoreFailed(`the store ${store.location} has refused a test write: check the clocks of all hosts`, {
    isTransient: true,
  })
}

/** Returns the mark's id, or undefined if the store has purged beyond `expires`. */
export async function tryMark(store: Store, owner: string, expires: number): Promise<string | undefined> {
  const id = randomUUID()
  const row = { path: OWN_PREFIX + owner, base: 0, rev: 0, version: 0, state: undefined }
  const receipts = [{ id, expires, result: new Uint8Array() }]
  const applied = await store.commit([{ ...row, receipts, clearsTimers: false, deleteTimers: [], setTimers: [] }])
  return applied.length > 0 ? id : undefined
}

export async function hasMark(store: Store, owner: string, id: string): Promise<boolean> {
  const [loaded] = await store.load([{ path: OWN_PREFIX + owner, id }])
  return loaded!.receipt !== undefined
}

/** The highest `expires` of any purged receipt. */
export async function readPurged(store: Store): Promise<number> {
  const [loaded] = await store.load([{ path: OWN_PREFIX, knownRev: 0 }])
  return loaded!.purged
}
