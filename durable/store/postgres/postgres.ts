// The store in Postgresql. A commit is one statement, so a replica that freezes holds no lock.
import { type BulkStore, type DumpEntry, existsAlready, STORE_PAGE_BYTES } from '../format.ts'
import { yieldsToRequests } from '../inbox.ts'
import { lazyFields } from '../lazy-fields.ts'
import { migrate, SCHEMA, type StoreSchema } from '../migrations.ts'
import { type StoredTimer, StoreFailed, type StoreResult, type StoreWrite } from '../store.ts'
import { prefixRange } from '../text-order.ts'
import { LIMIT_EXCEEDED, sqlStateOf } from './errors.ts'
import { PostgresSchema } from './schema.ts'
import { statementsFor, tablesIn } from './sql.ts'

/** Writes in one statement. Each takes a lock, and a server has about 6,400 for all its clients. @limit Internal */
const COMMIT_WRITES = 256
/** No row has this revision, so a load with it always returns the state. */
const UNKNOWN_REV = -1
/** No kind's name begins with this character. */
const AFTER_ALL_PATHS = '\u{10ffff}'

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
  const schema = await PostgresSchema.open(url, from, true)
  try {
    if ((await schema.applied()) === 0) await createStore(schema, create)
    return await storeIn(schema, !create)
  } catch (error) {
    await schema[Symbol.asyncDispose]()
    throw error
  }
}

async function createStore(schema: StoreSchema, isAllowed: boolean): Promise<void> {
  if (!isAllowed)
    throw new StoreFailed(`the store ${schema.location} does not exist: check its URL, or start a program that uses it`)
  await migrate(schema)
}

async function storeIn(schema: PostgresSchema, isReader: boolean): Promise<BulkStore & { [SCHEMA]: StoreSchema }> {
  const { pool, location } = schema
  const id = await schema.storeId()
  const sql = statementsFor(schema.name, isReader)
  const tables = tablesIn(schema.name)
  const ask = async <Row>(text: string, ...values: unknown[]): Promise<Row[]> =>
    await pool.prepared<Row>(text, [id, ...values])
  /** A shortcut for the write of a single call, timer or step. False means that nothing was written. */
  async function tryAlone(write: StoreWrite): Promise<boolean> {
    const { base, rev, receipts, fired } = write
    if (rev === base || receipts.length > (fired === undefined ? 1 : 0)) return false
    const text = fired !== undefined ? sql.commitTimer : receipts.length > 0 ? sql.commitCall : sql.commitRow
    const [row] = await ask<{ refusals: number }>(text, ...valuesOfOne(write))
    return row?.refusals === 0
  }
  async function commitSlice(writes: readonly StoreWrite[]): Promise<string[]> {
    try {
      if (writes.length === 1 && (await tryAlone(writes[0]!))) return [writes[0]!.path]
      const slice = new Slice()
      for (const write of writes) slice.add(write)
      const [row] = await ask<{ refused: string[] }>(slice.isFenced ? sql.commitFired : sql.commit, ...slice.values())
      const refused = new Set(row!.refused)
      return slice.paths.filter((path) => !refused.has(path))
    } catch (error) {
      if (sqlStateOf(error) !== LIMIT_EXCEEDED || writes.every(({ fields }) => fields === undefined)) throw error
      if (writes.length > 1) return (await Array.fromAsync(writes, (write) => commitSlice([write]))).flat()
      // An index that is still to be dropped must fail no call. Queries compute the missing fields, as for any stale row.
      return await commitSlice([{ ...writes[0]!, fields: undefined }])
    }
  }
  await ask(sql.verify)
  const { close: closeFields, ...fields } = lazyFields(location, async () => {
    const { PostgresFields } = await import('./fields.ts')
    return new PostgresFields(schema, id, isReader)
  })
  return {
    id,
    location,
    [SCHEMA]: schema,
    async load(wanted) {
      const columns = (['path', 'id', 'timer'] as const).map((name) => wanted.map((request) => request[name]))
      const rows = await ask<Loaded>(
        sql.load,
        ...columns,
        // The statement leaves the state out for a null.
        wanted.map(({ knownRev, skipsState }) => (skipsState === true ? null : (knownRev ?? UNKNOWN_REV))),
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
      for (const slice of slicesOf(writes)) applied.push(...(await commitSlice(slice)))
      return applied
    },
    changeStamp: async () => (await ask<{ stamp: string }>(sql.changeStamp))[0]!.stamp,
    time: async () => (await ask<{ time: number }>(sql.time))[0]!.time,
    due: async (kinds, until, after) =>
      await ask(sql.due, kinds, whole(until), after?.due ?? Number.MIN_SAFE_INTEGER, after?.id ?? ''),
    failing: async (kinds) => await ask(sql.failing, kinds),
    postpone: async (timer) => {
      await ask(sql.postpone, timer.path, timer.name, timer.id, timer.due, timer.attempts, timer.error)
    },
    async swapTimers(swaps, mustSync) {
      const rows = swaps.map(({ from: { path, name, id: timerId, due, attempts, error }, to, body }) => ({
        path,
        name,
        id: timerId,
        due,
        attempts,
        error,
        new_due: to.due,
        new_attempts: to.attempts,
        new_error: to.error,
        body: body && Buffer.from(body).toString('base64'),
      }))
      const swapped = await ask<{ id: string }>(sql.swapTimers, JSON.stringify(rows), mustSync)
      return swapped.map((row) => row.id)
    },
    list: async (prefix, after = '') =>
      await ask(sql.list, prefix, after, prefix === '' ? AFTER_ALL_PATHS : prefixRange(prefix).to),
    purge: async (before) => (await ask<{ count: number }>(sql.purge, whole(before)))[0]!.count,
    ...fields,
    eraseTimers: async ({ from, to }) => await ask(sql.eraseTimers, from, to),
    async eraseResults({ from, to }, erased, cursor = '["", ""]') {
      const after = JSON.parse(cursor) as string[]
      const [last] = await ask<{ id: string; path: string; count: number }>(
        sql.eraseResults,
        from,
        to,
        erased,
        ...after,
      )
      return last === undefined ? { count: 0 } : { count: last.count, cursor: JSON.stringify([last.id, last.path]) }
    },
    kinds: async () => await ask(sql.kinds),
    timersOf: async (path) => await ask(sql.timersOf, path),
    async *dump() {
      using connection = await pool.reserve()
      await connection.query('begin isolation level repeatable read read only')
      for (const type of TYPES) {
        const { key, read } = tables[type]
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
      await connection.query(sql.verify, [id])
      for await (const page of pages)
        for (const type of TYPES) {
          const entries = page.filter((entry) => entry.type === type)
          if (entries.length === 0) continue
          const bytes = new Bytes()
          const rows = JSON.stringify(entries.map((entry) => describeEntry(entry, bytes)))
          const inserted = new Set(
            (await connection.query<object>(tables[type].insert, [id, rows, bytes.join()])).map(keyOf),
          )
          const existing = entries.find((entry) => !inserted.delete(keyOf(entry)))
          if (existing !== undefined && existing.type !== 'receipt') throw existsAlready(existing, location)
        }
      await connection.query('commit')
    },
    async [Symbol.asyncDispose]() {
      await Promise.all([pool[Symbol.asyncDispose](), closeFields()])
    },
  }
}

/** Splits a commit into statements of bounded size. */
function* slicesOf(writes: readonly StoreWrite[]): Generator<StoreWrite[]> {
  let [first, bytes] = [0, 0]
  for (const [at, { state, receipts, setTimers }] of writes.entries()) {
    bytes += state?.length ?? 0
    for (const { result } of receipts) bytes += result.length
    for (const { body } of setTimers) bytes += body.length
    const end = at + 1
    if (end < writes.length && end - first < COMMIT_WRITES && bytes <= STORE_PAGE_BYTES) continue
    yield writes.slice(first, end)
    first = end
    bytes = 0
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
  readonly #withFields: StoreWrite[] = []
  readonly #fired: StoreWrite['fired'][] = []
  readonly #yields: boolean[] = []
  readonly #bytes = new Bytes()

  get isFenced(): boolean {
    return this.#fired.some((timer) => timer !== undefined) || this.#yields.includes(true)
  }

  add(write: StoreWrite): void {
    const { path, base, rev, version } = write
    const state = this.#bytes.add(write.state)
    this.paths.push(path)
    this.#fired.push(write.fired)
    this.#yields.push(yieldsToRequests(write))
    if (write.fields !== undefined) this.#withFields.push(write)
    this.#rows.push([base, rev, version, state.at, state.size])
    for (const { id, expires, result } of write.receipts) {
      const { at, size } = this.#bytes.add(result)
      this.#receipts.push([path, id, expires, at, size])
    }
    this.#timed.push(...timerChanges(write, this.#bytes))
  }

  /** The arguments of the function `apply`, and then those of the fences, if there are any. */
  values(): unknown[] {
    const timed = JSON.stringify([...fieldsEntry(this.#withFields), ...this.#timed])
    const ofApply = [
      arrayOf(this.paths),
      ...columnsOf(this.#rows, 5),
      ...columnsOf(this.#receipts, 5),
      timed,
      this.#bytes.join(),
    ]
    if (!this.isFenced) return ofApply
    return [...ofApply, this.#fired.map((timer) => timer?.name), this.#fired.map((timer) => timer?.id), this.#yields]
  }
}

/** The arguments of `commitCall`, `commitTimer` or `commitRow`. */
function valuesOfOne(write: StoreWrite): unknown[] {
  const { path, base, rev, version, receipts, fired } = write
  const bytes = new Bytes()
  const state = bytes.add(write.state)
  const result = bytes.add(receipts[0]?.result)
  const timed = JSON.stringify([
    ...fieldsEntry(write.fields === undefined ? [] : [write]),
    ...timerChanges(write, bytes),
  ])
  const cause =
    fired === undefined
      ? receipts.flatMap(({ id, expires }) => [id, expires, result.at, result.size, yieldsToRequests(write)])
      : [fired.name, fired.id]
  return [path, base, rev, version, state.size, timed, bytes.join(), ...cause]
}

/** The first entry of the argument `timed`, if there are fields. Before migration 4, it changes no timers and is ignored. */
function fieldsEntry(writes: readonly StoreWrite[]): object[] {
  if (writes.length === 0) return []
  // An ordinary object would get a new hidden class for each path.
  const byPath = Object.create(null) as Record<string, unknown>
  for (const { path, fields } of writes) byPath[path] = fields
  return [{ fields: byPath, deletes: [] }]
}

/** A write's entry in the argument `timed` of the function `apply`, if it needs one. */
function timerChanges(
  { path, clearsTimers: clears, deleteTimers: deletes, setTimers }: StoreWrite,
  bytes: Bytes,
): object[] {
  if (!clears && deletes.length === 0 && setTimers.length === 0) return []
  const timers = setTimers.map(({ path: target, name, id, due, attempts, error, body }) => {
    const { at, size } = bytes.add(body)
    return { path: target, name, id, due, attempts, error, at, size }
  })
  return [{ path, clears, deletes, timers }]
}

/** Turns rows into one array literal for each column, because pg would escape every item by itself. */
function columnsOf(rows: readonly (readonly (string | number)[])[], width: number): unknown[] {
  const columns: unknown[] = []
  for (let index = 0; index < width; index++) columns.push(arrayOf(rows.map((row) => row[index]!)))
  return columns
}

/** JSON and PostgreSQL write items alike, unless one needs an escape. */
function arrayOf(items: readonly (string | number)[]): unknown {
  const json = JSON.stringify(items)
  return json.includes('\\') ? items : `{${json.slice(1, -1)}}`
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
