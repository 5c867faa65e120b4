// The store in PostgreSQL. A commit is one statement, so a member that freezes holds no lock.
import { type BulkStore, type DumpEntry, existsAlready } from './format.ts'
import { openPool, type Pool, type Query } from './postgres-pool.ts'
import { SCHEMA, SQL, TABLES } from './postgres-sql.ts'
import { showStore } from './store-url.ts'
import { type StoredTimer, StoreFailed, type StoreResult, type StoreWrite } from './store.ts'

/** Writes in one statement. Each takes a lock, and a server has about 6,400 for all its clients. @limit Internal */
const COMMIT_WRITES = 256
/** A statement ends with the write that passes this size. @limit Internal */
const COMMIT_BYTES = 16 * 1024 * 1024

const TYPES = ['entity', 'timer', 'receipt'] as const

type Loaded = Omit<StoreResult, 'timer'> & (StoredTimer | { readonly path: null })

/**
 * @param options `from` lists module URLs from which `pg` is also resolved. Without `create`, the store must exist.
 * @throws StoreFailed
 */
export async function openPostgres(
  url: string,
  { from = [], create = true }: { readonly from?: readonly string[]; readonly create?: boolean } = {},
): Promise<BulkStore> {
  const location = showStore(url)
  const pool = openPool(url, from)
  try {
    const id = await prepare(pool.query, location, create)
    await pool.query(SQL.verify, [id])
    return storeOn(pool, id, location)
  } catch (error) {
    await pool[Symbol.asyncDispose]()
    throw error
  }
}

/** Creates the schema if it is missing, and returns the store's id. */
async function prepare(query: Query, location: string, create: boolean): Promise<string> {
  const look = async (): Promise<{ encoding: string; tables: number }> =>
    (
      await query<{ encoding: string; tables: number }>(
        "select getdatabaseencoding() encoding, count(*) tables from pg_tables where schemaname = 'greenroom' and tablename = 'meta'",
      )
    )[0]!
  const { encoding, tables } = await look()
  if (encoding !== 'UTF8')
    throw new StoreFailed(
      `the store ${location} has the encoding ${encoding}: create a database with 'createdb -E UTF8 -T template0'`,
    )
  if (tables === 0) {
    if (!create)
      throw new StoreFailed(`the store ${location} does not exist: check its URL, or start a program that uses it`)
    await query(SCHEMA).catch(async (error: unknown) => {
      // Another member may have been first.
      if ((await look()).tables === 0) throw error
    })
  }
  const [meta] = await query<{ id: string }>('select id from greenroom.meta')
  if (meta === undefined)
    throw new StoreFailed(`the store ${location} has no row in greenroom.meta: restore it from a backup`)
  return meta.id
}

function storeOn(pool: Pool, id: string, location: string): BulkStore {
  const ask = async <Row>(text: string, ...values: unknown[]): Promise<Row[]> =>
    await pool.query<Row>(text, [id, ...values])
  return {
    id,
    location,
    async load(wanted) {
      const columns = (['path', 'id', 'timer'] as const).map((name) => wanted.map((request) => request[name]))
      const rows = await ask<Loaded>(
        SQL.load,
        ...columns,
        wanted.map(({ knownRev }) => knownRev ?? 0),
      )
      return rows.map(({ rev, version, state, receipt, purged, ...timer }) => ({
        rev,
        version,
        state: state ?? undefined,
        receipt: receipt ?? undefined,
        timer: timer.path === null ? undefined : timer,
        purged,
      }))
    },
    async commit(writes) {
      const applied: string[] = []
      for (let next = 0; next < writes.length;) {
        const slice = new Slice()
        while (next < writes.length && !slice.isFull) slice.add(writes[next++]!)
        const [row] = await ask<{ refused: string[] }>(SQL.commit, ...slice.values())
        const refused = new Set(row!.refused)
        applied.push(...slice.paths.filter((path) => !refused.has(path)))
      }
      return applied
    },
    due: async (kinds, until, after) =>
      await ask(SQL.due, kinds, whole(until), after?.due ?? Number.MIN_SAFE_INTEGER, after?.id ?? ''),
    failing: async (kinds) => await ask(SQL.failing, kinds),
    postpone: async (timer) =>
      void (await ask(SQL.postpone, timer.path, timer.name, timer.id, timer.due, timer.attempts, timer.error)),
    list: async (prefix, after = '') => await ask(SQL.list, prefix, after),
    purge: async (before) => (await ask<{ count: number }>(SQL.purge, whole(before)))[0]!.count,
    kinds: async () => await ask(SQL.kinds),
    timersOf: async (path) => await ask(SQL.timersOf, path),
    async *dump() {
      using connection = await pool.reserve()
      await connection.query('begin isolation level repeatable read read only')
      for (const type of TYPES) {
        const { key, read } = TABLES[type]
        for (let last: Record<string, unknown> | undefined = {}; last !== undefined;) {
          const after: unknown[] = key.map((column) => last?.[column] ?? '')
          const rows = await connection.query<Record<string, unknown>>(read, [id, ...after])
          if (rows.length > 0) yield rows.map((row) => ({ type, ...row }) as DumpEntry)
          last = rows.at(-1)
        }
      }
    },
    async restore(pages) {
      using connection = await pool.reserve()
      await connection.query('begin')
      await connection.query(SQL.verify, [id])
      for await (const page of pages)
        for (const type of TYPES) {
          const entries = page.filter((entry) => entry.type === type)
          if (entries.length === 0) continue
          const bytes = new Bytes()
          const rows = JSON.stringify(entries.map((entry) => describeEntry(entry, bytes)))
          const inserted = new Set(
            (await connection.query<object>(TABLES[type].insert, [id, rows, bytes.join()])).map(keyOf),
          )
          const existing = entries.find((entry) => !inserted.delete(keyOf(entry)))
          if (existing !== undefined && existing.type !== 'receipt') throw existsAlready(existing, location)
        }
      await connection.query('commit')
    },
    [Symbol.asyncDispose]: async () => await pool[Symbol.asyncDispose](),
  }
}

/** Gathers values into one binary parameter. In an array or in JSON they would have twice the size. */
class Bytes {
  size = 0
  readonly #parts: Uint8Array[] = []

  /** Returns the arguments of SQL's `substr`. */
  add(part: Uint8Array = new Uint8Array()): { at: number; size: number } {
    const at = this.size + 1
    this.#parts.push(part)
    this.size += part.length
    return { at, size: part.length }
  }

  join(): Buffer {
    return Buffer.concat(this.#parts)
  }
}

/** The writes of one statement. */
class Slice {
  readonly paths: string[] = []
  readonly #rows: number[][] = []
  readonly #receipts: (string | number)[][] = []
  readonly #timed: object[] = []
  readonly #bytes = new Bytes()

  get isFull(): boolean {
    return this.paths.length === COMMIT_WRITES || this.#bytes.size > COMMIT_BYTES
  }

  add(write: StoreWrite): void {
    const { path, base, rev, version, clearsTimers: clears, deleteTimers: deletes, setTimers } = write
    const state = this.#bytes.add(write.state)
    this.paths.push(path)
    this.#rows.push([base, rev, version, state.at, state.size])
    for (const { id, expires, result } of write.receipts) {
      const { at, size } = this.#bytes.add(result)
      this.#receipts.push([path, id, expires, at, size])
    }
    if (!clears && deletes.length === 0 && setTimers.length === 0) return
    const timers = setTimers.map(({ body, ...timer }) => ({ ...timer, ...this.#bytes.add(body) }))
    this.#timed.push({ path, clears, deletes, timers })
  }

  /** The arguments of `greenroom.apply`. */
  values(): unknown[] {
    const timed = JSON.stringify(this.#timed)
    return [this.paths, ...columnsOf(this.#rows, 5), ...columnsOf(this.#receipts, 5), timed, this.#bytes.join()]
  }
}

/** Numbers become an array's text here, because pg would escape each one. */
function columnsOf(rows: readonly (readonly (string | number)[])[], width: number): unknown[] {
  return Array.from({ length: width }, (_, index) => {
    const column = rows.map((row) => row[index])
    return typeof column[0] === 'string' ? column : `{${column.join()}}`
  })
}

function describeEntry(entry: DumpEntry, bytes: Bytes): object {
  const value = entry.type === 'entity' ? entry.state : entry.type === 'timer' ? entry.body : entry.result
  return { ...entry, state: undefined, body: undefined, result: undefined, ...bytes.add(value) }
}

function keyOf({ path, name }: { readonly path?: string; readonly name?: string }): string {
  return `${path}\0${name}`
}

/** A bound that fits a bigint. */
function whole(time: number): number {
  return Math.min(Math.floor(time), Number.MAX_SAFE_INTEGER)
}
