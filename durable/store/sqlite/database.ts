// The thread of the SQLite store. It imports only types from the rest of the library, which would be a second copy in memory.
import { accessSync, chmodSync, constants, existsSync, statSync } from 'node:fs'
import { dirname } from 'node:path'
import type { DatabaseSync, SQLInputValue } from 'node:sqlite'
import { parentPort } from 'node:worker_threads'
import type { BulkStore, DumpEntry } from '../format.ts'
import type { TextRange } from '../store-queries.ts'
import type {
  FieldStore,
  StoredRow,
  StoredTimer,
  StoreRequest,
  StoreResult,
  StoreWrite,
  TimerEntry,
  TimerSwap,
} from '../store.ts'
import { SqliteFieldTables, type SqliteLayout, type SqliteSelect } from './field-tables.ts'
import { SqliteStatements } from './statements.ts'

export interface SqliteSettings {
  readonly file: string
  readonly create: boolean
  /** The newest format that this build knows. */
  readonly format: number
  /** The SQL that creates a store. */
  readonly creation: string
  readonly timerPrefix: string
  readonly journalPageDue: number
  readonly pageRows: number
  readonly pageBytes: number
  readonly purgeRows: number
  readonly eraseRows: number
  readonly lockMs: number
}

/** A failure follows the store's name in a message. */
export type SqliteReply = { readonly value: unknown } | { readonly failure: string; readonly isTransient: boolean }

interface Meta {
  readonly format: number
  readonly id: string
  readonly purged: number
  /** These two come with migration 2. */
  readonly migration?: number
  readonly meshes?: string
}

const TABLES = ['meta', 'entities', 'receipts', 'timers']
const KIND = "substr(path, 1, instr(path, '/') - 1)"
const TIMERS_OF_KINDS = `select path, name, id, due, attempts, error from timers
  where ${KIND} in (select value from json_each(?))`
/** Some versions of Node bind empty bytes as null. */
const BYTES = "coalesce(?, x'')"
const DUMPS = [
  "select 'entity' type, * from entities order by path",
  "select 'timer' type, * from timers order by path, name",
  "select 'receipt' type, * from receipts",
]
/** The migration that brings the tables of fields. */
const FIELDS_SINCE = 3
/** Before this version, a checkpoint beside another connection's commit can corrupt a file in WAL mode. */
const OLDEST_SQLITE = '3.51.3'
/** SQLite's result codes. */
const [BUSY, READONLY, IOERR, CORRUPT, FULL, CANTOPEN, NOTADB] = [5, 8, 10, 11, 13, 14, 26]

/** Its message names the cause and the cure. */
class Refusal extends Error {}

/** One connection. Its methods block, and are those of a {@link BulkStore}. */
export class SqliteDatabase {
  readonly #settings: SqliteSettings
  #db!: DatabaseSync
  #sql!: SqliteStatements
  #fields!: SqliteFieldTables
  #inode: bigint | undefined
  #rowChanges = 0
  #dump: Iterator<DumpEntry> | undefined

  constructor(settings: SqliteSettings) {
    this.#settings = settings
  }

  /** Returns the store's id. It writes nothing to a file that it refuses. */
  open(): string {
    const { file, create, creation } = this.#settings
    this.close()
    requireSafeSqlite()
    const found = statSync(file, { throwIfNoEntry: false })
    if (found === undefined && !create) throw new Refusal('does not exist: check the path')
    if (found?.isFile() === false) throw new Refusal('is not a file: give the path of a file, such as sqlite:shop.db')
    if (!existsSync(dirname(file))) throw new Refusal(`is in a missing folder: create ${dirname(file)}`)
    // SQLite would open it for reading, and fail only at the first write.
    if (create) for (const path of found ? [file, dirname(file)] : [dirname(file)]) accessSync(path, constants.W_OK)
    this.#db = this.#connect()
    this.#sql = new SqliteStatements(this.#db)
    this.#fields = new SqliteFieldTables(this.#sql)
    // SQLite creates the file, since closing a descriptor of ours would drop its locks. Journals get the same mode.
    if (found === undefined) chmodSync(file, 0o600)
    this.#inode = statSync(file, { bigint: true }).ino
    this.#db.exec(`pragma cache_size = -16384; pragma journal_size_limit = 67108864;
      pragma wal_autocheckpoint = 4096`)
    if (!this.#within('begin', () => this.#isStore())) {
      if (!create) throw new Refusal('has no entities of greenroom: check the path')
      this.#within('begin immediate', () => {
        if (!this.#isStore()) this.#db.exec(creation)
      })
    }
    const { id } = this.#meta()
    if (create) this.#db.exec('pragma journal_mode = wal')
    return id
  }

  close(): void {
    if (this.#db?.isOpen) this.#db.close()
  }

  load(wanted: readonly StoreRequest[]): StoreResult[] {
    const ofRow = 'select rev, version, iif(rev = ? or ?, null, state) state from entities where path = ?'
    const ofReceipt = 'select result from receipts where id = ? and path = ?'
    const ofTimer = 'select * from timers where path = ? and name = ?'
    return this.#within('begin', () => {
      const { purged } = this.#meta()
      const results: StoreResult[] = []
      let bytes = 0
      for (const { path, id, timer: name, knownRev = 0, skipsState = false } of wanted) {
        const row = this.#sql.get<StoredRow>(ofRow, knownRev, Number(skipsState), path)
        const state = row?.state ?? undefined
        const receipt =
          id === undefined ? undefined : this.#sql.get<{ result: Uint8Array }>(ofReceipt, id, path)?.result
        const timer = name === undefined ? undefined : this.#sql.get<StoredTimer>(ofTimer, path, name)
        results.push({ rev: row?.rev ?? 0, version: row?.version ?? 0, state, receipt, timer, purged })
        bytes += (state?.length ?? 0) + (receipt?.length ?? 0) + (timer?.body.length ?? 0)
        if (bytes > this.#settings.pageBytes) break
      }
      return results
    })
  }

  commit(writes: readonly StoreWrite[]): string[] {
    // Checks need no write lock and no sync.
    const changes = writes.some(
      ({ rev, base, clearsTimers, receipts, deleteTimers, setTimers }) =>
        rev !== base || clearsTimers || receipts.length + deleteTimers.length + setTimers.length > 0,
    )
    return this.#within(changes ? 'begin immediate' : 'begin', () => {
      const meta = this.#meta()
      return writes.filter((write) => this.#apply(write, meta)).map(({ path }) => path)
    })
  }

  changeStamp(): string {
    return this.#within('begin', () => {
      this.#meta()
      // SQLite counts only the commits of other connections.
      const others = this.#sql.get<{ data_version: number }>('pragma data_version')!.data_version
      return `${others} ${this.#rowChanges}`
    })
  }

  due(kinds: readonly string[], until: number, after?: Pick<TimerEntry, 'due' | 'id'>): TimerEntry[] {
    const sql = `${TIMERS_OF_KINDS} and due <= ? and (due, id) > (?, ?) order by due, id limit ?`
    return this.#all(sql, JSON.stringify(kinds), until, after?.due ?? -Infinity, after?.id ?? '')
  }

  failing(kinds: readonly string[]): TimerEntry[] {
    return this.#all(`${TIMERS_OF_KINDS} and attempts > 0 order by due limit ?`, JSON.stringify(kinds))
  }

  postpone({ path, name, id, due, attempts, error }: TimerEntry): void {
    const sql = 'update timers set due = ?, attempts = ?, error = ? where path = ? and name = ? and id = ?'
    this.#sql.run(sql, due, attempts, error, path, name, id)
  }

  swapTimers(swaps: readonly TimerSwap[], mustSync: boolean): string[] {
    // In WAL mode, a commit without a sync leaves the file intact after a power cut.
    if (!mustSync) this.#db.exec('pragma synchronous = normal')
    try {
      return this.#within('begin immediate', () => {
        this.#meta()
        return swaps.filter((swap) => this.#swapTimer(swap)).map(({ from }) => from.id)
      })
    } finally {
      this.#db.exec('pragma synchronous = extra')
    }
  }

  list(prefix: string, after: string = ''): StoredRow[] {
    // No UTF-8 text has the byte ff.
    const sql = "select * from entities where path >= max(?, ?) and path <> ? and path < ? || x'ff' order by path"
    return this.#firstPage(sql, [prefix, after, after, prefix])
  }

  query(select: SqliteSelect): { rows: (StoredRow & { data: string })[]; stale: string[] } {
    return this.#withFields('begin', () => {
      const { sql, values } = this.#fields.statementOf(select)
      const stale = this.#fields.stalePaths(select, this.#settings.pageRows)
      return { rows: this.#firstPage(sql, values, Infinity), stale }
    })
  }

  count(select: SqliteSelect): { count: number; stale: string[] } {
    const read = (): { count: number; stale: string[] } => {
      const { sql, values } = this.#fields.statementOf(select)
      const { count } = this.#sql.get<{ count: number }>(sql, ...values)!
      return { count, stale: this.#fields.stalePaths(select, this.#settings.pageRows) }
    }
    return select.version === 0 ? this.#within('begin', read) : this.#withFields('begin', read)
  }

  staleKinds(versions: ReadonlyMap<string, number>): string[] {
    const hasStale = (kind: string): boolean =>
      this.#fields.stalePaths({ kind, version: versions.get(kind)! }, 1).length > 0
    return this.#withFields('begin', () => [...versions.keys()].filter(hasStale))
  }

  setFields(rows: Parameters<FieldStore['setFields']>[0]): void {
    this.#withFields('begin immediate', () => {
      for (const row of rows) this.#fields.putIfCurrent(row)
    })
  }

  applyLayout(layout: SqliteLayout): void {
    this.#withFields('begin immediate', () => this.#fields.applyLayout(layout))
  }

  sweepFields(kind: string, limit: number): boolean {
    return this.#withFields('begin immediate', () => this.#fields.sweep(kind, limit))
  }

  eraseTimers({ from, to }: TextRange): TimerEntry[] {
    const sql = `delete from timers where rowid in (select rowid from timers where path >= ? and path < ? limit ?)
      returning path, name, id, due, attempts, error`
    return this.#within('begin immediate', () => {
      this.#meta()
      return this.#all(sql, from, to)
    })
  }

  /** Receipts have no index of their paths, which every call would pay for. The cursor is the last `rowid`. */
  eraseResults({ from, to }: TextRange, erased: Uint8Array, cursor: string = '0'): { count: number; cursor?: string } {
    const slice = 'select max(rowid) last from (select rowid from receipts where rowid > ? order by rowid limit ?)'
    const sql = `update receipts set result = ?
      where rowid > ? and rowid <= ? and path >= ? and path < ? and length(result) > 0 and result <> ?`
    return this.#within('begin immediate', () => {
      this.#meta()
      const { last } = this.#sql.get<{ last: number | null }>(slice, Number(cursor), this.#settings.eraseRows)!
      if (last === null) return { count: 0 }
      return { count: this.#sql.run(sql, erased, Number(cursor), last, from, to, erased), cursor: String(last) }
    })
  }

  purge(before: number): number {
    // Every replica asks, mostly in vain, and should not take the write lock for that.
    if (this.#sql.get('select 1 from receipts where expires <= ?', before) === undefined) return 0
    const oldest = 'from receipts where expires <= ? order by expires limit ?'
    const values = [before, this.#settings.purgeRows]
    return this.#within('begin immediate', () => {
      this.#sql.run(
        `update meta set purged = max(purged, (select coalesce(max(expires), 0) from (select expires ${oldest})))`,
        ...values,
      )
      return this.#sql.run(`delete from receipts where rowid in (select rowid ${oldest})`, ...values)
    })
  }

  kinds(): Awaited<ReturnType<BulkStore['kinds']>> {
    const sql = `select ${KIND} kind, sum(1 - timer) entities, sum(timer) timers, sum(failing) failing
      from (select path, 0 timer, 0 failing from entities union all select path, 1, attempts > 0 from timers where due <> ?)
      group by kind order by kind`
    return this.#sql.prepare(sql).all(this.#settings.journalPageDue) as never
  }

  timersOf(path: string): StoredTimer[] {
    return this.#all('select * from timers where path = ? order by due, id limit ?', path)
  }

  applied(): number {
    return this.#meta().migration ?? 1
  }

  /** Runs the SQL of the migrations that follow number `applied`. */
  migrate(applied: number, sql: string): void {
    this.#within('begin immediate', () => {
      if (this.applied() !== applied) throw new Refusal('was migrated by another process meanwhile: try again')
      this.#db.exec(sql)
    })
  }

  meshes(): Record<string, number> {
    return JSON.parse(this.#meta().meshes!) as Record<string, number>
  }

  recordMesh(name: string, time: number): void {
    this.#sql.run('update meta set meshes = json_patch(meshes, ?)', JSON.stringify({ [name]: time }))
  }

  beginDump(): void {
    this.#begin('begin')
    this.#dump = DUMPS.values().flatMap((sql) => this.#sql.prepare(sql).iterate()) as Iterator<never>
  }

  dumpPage(): DumpEntry[] {
    return this.#page(this.#dump!)
  }

  beginRestore(): void {
    this.#begin('begin exclusive')
  }

  /** Returns the first entity or timer that exists already. */
  restorePage(page: readonly DumpEntry[]): DumpEntry | undefined {
    return page.find((entry) => {
      if (entry.type === 'entity') return !this.#putRow(entry, 'nothing')
      if (entry.type === 'timer') return !this.#putTimer(entry, 'insert')
      this.#putReceipt(entry.path, entry)
      return false
    })
  }

  endRestore(): void {
    this.#db.exec('commit')
  }

  #apply(write: StoreWrite, { purged, migration = 1 }: Meta): boolean {
    const { path, base, rev, fields, receipts, fired } = write
    const ofTimer = 'select 1 from timers where path = ? and name = ? and id = ?'
    if (fired !== undefined && this.#sql.get(ofTimer, path, fired.name, fired.id) === undefined) return false
    if ((this.#sql.get<StoredRow>('select rev from entities where path = ?', path)?.rev ?? 0) !== base) return false
    for (const { id, expires } of receipts)
      if (expires <= purged || this.#sql.get('select 1 from receipts where id = ? and path = ?', id, path)) return false
    if (rev !== base) this.#rowChanges += 1
    if (rev !== base && rev !== 0 && fields !== undefined && migration >= FIELDS_SINCE)
      this.#fields.put(path, rev, fields)
    if (rev !== base && rev === 0) this.#sql.run('delete from entities where path = ?', path)
    else if (rev !== base)
      this.#putRow(
        write as StoredRow,
        'update set rev = excluded.rev, version = excluded.version, state = excluded.state',
      )
    for (const receipt of receipts) this.#putReceipt(path, receipt)
    if (write.clearsTimers)
      this.#sql.run('delete from timers where path = ? and instr(name, ?) = 1', path, this.#settings.timerPrefix)
    for (const name of write.deleteTimers) this.#sql.run('delete from timers where path = ? and name = ?', path, name)
    for (const timer of write.setTimers) this.#putTimer(timer, 'replace')
    return true
  }

  #swapTimer({ from: { path, name, id, due, attempts, error }, to, body }: TimerSwap): boolean {
    const sql = `update timers set due = ?, attempts = ?, error = ?
      where path = ? and name = ? and id = ? and due = ? and attempts = ? and error = ? and body = coalesce(?, body)`
    return this.#sql.run(sql, to.due, to.attempts, to.error, path, name, id, due, attempts, error, body ?? null) > 0
  }

  #putRow({ path, rev, version, state }: StoredRow, onConflict: string): boolean {
    const sql = `insert into entities values (?, ?, ?, ${BYTES}) on conflict do ${onConflict}`
    return this.#sql.run(sql, path, rev, version, state) > 0
  }

  #putTimer({ path, name, id, due, attempts, error, body }: StoredTimer, verb: 'insert' | 'replace'): boolean {
    const sql = `${verb} into timers values (?, ?, ?, ?, ?, ?, ${BYTES})${verb === 'insert' ? ' on conflict do nothing' : ''}`
    return this.#sql.run(sql, path, name, id, due, attempts, error, body) > 0
  }

  #putReceipt(path: string, { id, expires, result }: StoreWrite['receipts'][number]): void {
    this.#sql.run(`insert into receipts values (?, ?, ?, ${BYTES}) on conflict do nothing`, id, path, expires, result)
  }

  #connect(): DatabaseSync {
    const db = new (process.getBuiltinModule('node:sqlite').DatabaseSync)(this.#settings.file)
    try {
      // serveDatabase repeats the short timeout. SQLite's own pauses grow to 100 ms, and lose to a busy writer.
      // 'extra' is 'full' that also syncs the removal of a rollback journal. macOS needs 'fullfsync'.
      db.exec('pragma busy_timeout = 20; pragma synchronous = extra; pragma fullfsync = on')
      // Overwrites deleted data wherever that takes no further write.
      db.exec('pragma secure_delete = fast')
      return db
    } catch (error) {
      db.close()
      throw error
    }
  }

  /** Whether the tables exist. @throws Refusal if the file cannot be a store */
  #isStore(): boolean {
    const names = `select name from sqlite_schema where lower(name) in ('${TABLES.join("', '")}')`
    const tables = this.#sql.prepare(names).all()
    const columns = "select count(*) n from pragma_table_info('meta') where name in ('format', 'id', 'purged')"
    const isOurs = this.#sql.get<{ n: number }>(columns)!.n === 3
    if (isOurs) this.#meta()
    if (this.#sql.get<{ encoding: string }>('pragma encoding')!.encoding !== 'UTF-8')
      throw new Refusal("is another program's database, in UTF-16: choose another file")
    if (!isOurs && tables.length > 0)
      throw new Refusal(`is another program's database, with a table '${String(tables[0]!.name)}': choose another file`)
    if (isOurs && tables.length < TABLES.length) throw new Refusal('has lost a table: restore it from a backup')
    return isOurs
  }

  /** Reads and checks the meta row. Transactions do so first, so that they do not run on a file that was upgraded or removed. */
  #meta(): Meta {
    const { file, format } = this.#settings
    if (statSync(file, { bigint: true, throwIfNoEntry: false })?.ino !== this.#inode)
      throw new Refusal('was removed or replaced while it was open: restart the programs that use it')
    const meta = this.#sql.get<Meta>('select * from meta')
    if (meta === undefined || !(meta.format >= 1)) throw new Refusal('has no valid format: restore it from a backup')
    if (meta.format <= format) return meta
    throw new Refusal(`has format ${meta.format}, and this version reads format ${format}: upgrade greenroom`)
  }

  #begin(begin: string): void {
    if (this.#db.isTransaction) this.#db.exec('rollback')
    this.#sql.run(begin)
    this.#meta()
  }

  #within<T>(begin: string, body: () => T): T {
    this.#sql.run(begin)
    try {
      const value = body()
      this.#sql.run('commit')
      return value
    } finally {
      if (this.#db.isTransaction) this.#db.exec('rollback')
    }
  }

  #withFields<T>(begin: string, body: () => T): T {
    return this.#within(begin, () => {
      if (this.applied() >= FIELDS_SINCE) return body()
      throw new Refusal(`lacks migration ${FIELDS_SINCE}, which queries need: run 'greenroom entities migrate'`)
    })
  }

  #firstPage<T extends StoredRow>(sql: string, values: readonly string[], mostRows?: number): T[] {
    const rows = this.#sql.prepare(sql).iterate(...values)
    try {
      return this.#page(rows as Iterator<never>, mostRows)
    } finally {
      rows.return?.()
    }
  }

  #page<T extends { state: Uint8Array } | { body: Uint8Array } | { result: Uint8Array }>(
    rows: Iterator<T>,
    mostRows?: number,
  ): T[] {
    const { pageRows, pageBytes } = this.#settings
    const page: T[] = []
    for (let bytes = 0; page.length < (mostRows ?? pageRows) && bytes <= pageBytes;) {
      const { done, value: row } = rows.next() as IteratorResult<T, undefined>
      if (done) break
      page.push(row)
      bytes += ('state' in row ? row.state : 'body' in row ? row.body : row.result).length
    }
    return page
  }

  /** The statement ends in `limit ?`. */
  #all<Row>(sql: string, ...values: SQLInputValue[]): Row[] {
    return this.#sql.all(sql, ...values, this.#settings.pageRows)
  }
}

/** Answers the requests of `SqliteThread`. @public */
export function serveDatabase(settings: SqliteSettings): void {
  const database = new SqliteDatabase(settings)
  const sleeper = new Int32Array(new SharedArrayBuffer(4))
  const answer = (method: keyof SqliteDatabase, args: unknown[]): SqliteReply => {
    for (const until = performance.now() + settings.lockMs; ; Atomics.wait(sleeper, 0, 0, 1)) {
      try {
        return { value: Reflect.apply(database[method], database, args) }
      } catch (error) {
        const isTransient = codeOf(error) === BUSY
        if (!isTransient || performance.now() > until)
          return { failure: explain(error as Error, settings), isTransient }
      }
    }
  }
  parentPort!.on('message', ([method, args]: Parameters<typeof answer>) =>
    parentPort!.postMessage(answer(method, args), []),
  )
}

/** SQLite's primary result code, or the code of a system error. */
/** A Node can be built with the system's SQLite. `process.versions` has only the one that it was compiled with. */
function requireSafeSqlite(): void {
  using db = new (process.getBuiltinModule('node:sqlite').DatabaseSync)(':memory:')
  const { version } = db.prepare('select sqlite_version() version').get() as { version: string }
  if (version.localeCompare(OLDEST_SQLITE, 'en', { numeric: true }) >= 0) return
  throw new Refusal(
    `needs SQLite ${OLDEST_SQLITE} or later, because this Node's SQLite ${version} can corrupt it: use a Node from nodejs.org, or upgrade the system's SQLite`,
  )
}

function codeOf(error: unknown): number | string | undefined {
  const { errcode, code } = error as { errcode?: number; code?: string }
  return errcode === undefined ? code : errcode & 0xff
}

function explain(error: Error, { file, lockMs }: SqliteSettings): string {
  if (error instanceof Refusal) return error.message
  switch (codeOf(error)) {
    case BUSY:
      return `has been locked for ${lockMs / 1_000} s: end the process that holds it, such as a frozen replica or an import`
    case NOTADB:
      return 'is not a SQLite database: choose another file'
    case CORRUPT:
      return `is damaged (${error.message}): restore it from a backup`
    case FULL:
      return `is full: free some space on the disk of ${dirname(file)}`
    case IOERR:
      return `cannot be read or written (${error.message}): check that its disk is working, and not full`
    case READONLY:
    case CANTOPEN:
    case 'EACCES':
    case 'EPERM':
    case 'EROFS':
      return `is read-only or forbidden (${error.message}): let this user write the file and its folder`
    default:
      return `cannot be used (${error.message}): check the file and its path`
  }
}
