// Stores with many rows, for the benchmarks of queries.
import { mkdtempSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { readDeclaration, readLayouts } from '../../durable/fields/declaration.ts'
import { wholeKind } from '../../durable/fields/stale-rows.ts'
import { type BulkStore, type DumpEntry, pack, STORE_PAGE, toBytes } from '../../durable/store/format.ts'
import { schemaOf } from '../../durable/store/migrations.ts'
import { openStore } from '../../durable/store/open-store.ts'
import type { Postgres } from '../../test/support/postgres.ts'
import type { StoreName } from './counters.ts'

const REPAIR_CHECK_MS = 500

export async function newStoreUrl(name: StoreName, folder: string, postgres: Postgres): Promise<string> {
  return name === 'sqlite'
    ? `sqlite:${join(mkdtempSync(join(folder, 'store')), 'store.db')}`
    : await postgres.newDatabase()
}

/** @param count a multiple of 1,000 */
export async function importRows(
  url: string,
  count: number,
  rowOf: (at: number) => [path: string, state: unknown],
): Promise<void> {
  const entryOf = (at: number): DumpEntry => {
    const [path, state] = rowOf(at)
    return { type: 'entity', path, rev: 2 ** 51, version: 0, state: toBytes(pack(state, 'state')) }
  }
  async function* pages(): AsyncGenerator<DumpEntry[]> {
    for (let first = 0; first < count; first += STORE_PAGE)
      yield Array.from({ length: STORE_PAGE }, (_, at) => entryOf(first + at))
  }
  await using store = (await openStore(url)) as BulkStore
  await store.restore(pages())
}

/** Waits until a running member has given all rows their fields and their indexes. */
export async function untilIndexed(url: string): Promise<void> {
  await using store = (await openStore(url)) as BulkStore
  for (const layout of await readLayouts(store)) {
    const { declaration } = await readDeclaration(store, layout.kind)
    const probe = { ...wholeKind(layout.kind, declaration!.version), order: [], limit: 0 }
    while ((await store.queryByFields(probe)).stale.length > 0) await delay(REPAIR_CHECK_MS)
    const schema = schemaOf(store)
    // In SQLite, this shares the member's work. In PostgreSQL, it would collide with that.
    if (schema?.layoutScript === undefined) await store.indexFields(layout)
    else while ((await schema.layoutScript(layout)).length > 0) await delay(REPAIR_CHECK_MS)
  }
}

/** The server would otherwise do this during the turns. */
export async function vacuum(url: string, postgres: Postgres): Promise<void> {
  if (url.startsWith('sqlite:')) return
  for (const sql of ['vacuum analyze', 'checkpoint']) await postgres.sql(sql, url)
}
