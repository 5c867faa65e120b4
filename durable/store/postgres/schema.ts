// Finds, creates and migrates the schema that holds a store in PostgreSQL.
import { areaLog } from '../../../node/actor/log.ts'
import { describeError } from '../../../node/errors/errors.ts'
import type { EntityStats } from '../../../telemetry/entity-stats.ts'
import type { StoredInbox } from '../inbox.ts'
import { type Migration, recordedSql, type StoreSchema } from '../migrations.ts'
import type { FieldLayout } from '../store-queries.ts'
import { showStore, storeSchema } from '../store-url.ts'
import { StoreFailed } from '../store.ts'
import { postgresMigrations } from './migrations.ts'
import { openPool, type Pool } from './pool.ts'
import { DURABLE } from './sql.ts'

/** The first version with `gen_random_uuid()`. */
const OLDEST_POSTGRES = 13
const DEFAULT_SCHEMA = 'greenroom'
/** A migration's wait for a table, as behind a backup. All replicas wait with it. It is tried again later. @limit Internal */
const MIGRATION_LOCK_MS = 500

export class PostgresSchema implements StoreSchema {
  readonly location: string
  readonly migrations: readonly Migration[]
  readonly isFallback: boolean
  readonly pool: Pool
  /** Quoted for SQL. */
  readonly name: string

  /**
   * @param from module URLs from which `pg` is also resolved
   * @param mayFallBack whether a URL whose schema has no store gets the store of release 0.3.0, if there is one
   * @throws StoreFailed
   */
  static async open(url: string, from: readonly string[], mayFallBack: boolean): Promise<PostgresSchema> {
    const location = showStore(url)
    const wanted = quote(storeSchema(url) ?? DEFAULT_SCHEMA)
    const pool = openPool(url, from)
    try {
      await checkServer(pool, location)
      const isFallback = mayFallBack && !(await hasStore(pool, wanted)) && (await hasStoreOfFirstRelease(pool))
      return new PostgresSchema(pool, location, isFallback ? quote(DEFAULT_SCHEMA) : wanted, isFallback)
    } catch (error) {
      await pool[Symbol.asyncDispose]()
      throw error
    }
  }

  private constructor(pool: Pool, location: string, name: string, isFallback: boolean) {
    this.pool = pool
    this.location = location
    this.name = name
    this.isFallback = isFallback
    this.migrations = postgresMigrations(name)
  }

  get isPublic(): boolean {
    return this.name === quote('public')
  }

  /** @throws StoreFailed */
  async storeId(): Promise<string> {
    return await this.#readMeta<string>('id')
  }

  async applied(): Promise<number> {
    if (!(await hasStore(this.pool, this.name))) return 0
    return await this.#readMeta<number>(numberInMeta('migration'))
  }

  async apply(pending: readonly Migration[]): Promise<void> {
    // The statements of one request are one transaction.
    await this.pool.query(this.#statements(pending))
  }

  async script(pending: readonly Migration[]): Promise<string> {
    const [user] = await this.pool.query<{ role: string }>('select quote_ident(current_user) "role"')
    const { role } = user!
    const tables = ['meta', 'entities', 'receipts', 'timers'].map((table) => `${this.name}.${table}`)
    const functions = ['is_store', 'apply', 'start', 'request', 'once'].map((name) => `${this.name}.${name}`)
    return [
      'begin;',
      this.#statements(pending),
      '',
      `grant usage on schema ${this.name} to ${role};`,
      `grant select, insert, update, delete on ${tables.join(', ')} to ${role};`,
      `grant select on ${this.name}.request_numbers to ${role};`,
      `grant execute on function ${functions.join(', ')} to ${role};`,
      'commit;',
    ].join('\n')
  }

  async layoutScript(layout: FieldLayout): Promise<string[]> {
    const { layoutChanges, NO_TIMEOUTS } = await import('./layout.ts')
    const changes = await layoutChanges(this.pool, this.name, layout)
    return changes.length === 0 ? [] : [NO_TIMEOUTS, ...changes.flat()]
  }

  async inbox(storeId: string): Promise<StoredInbox> {
    const { postgresInbox } = await import('./inbox.ts')
    return postgresInbox(this.pool, this.name, storeId)
  }

  async meshes(): Promise<Readonly<Record<string, number>>> {
    return await this.#readMeta('meshes::json')
  }

  async recordMesh(name: string, time: number): Promise<void> {
    await this.pool.query(`update ${this.name}.meta set meshes = meshes || $1::jsonb`, [
      JSON.stringify({ [name]: time }),
    ])
  }

  /** Any role sees that a standby is connected, but not its `sync_state`. While a named one is away, commits wait. */
  async standby(): Promise<EntityStats['standby']> {
    const [row] = await this.pool.query<Pick<EntityStats, 'standby'>>(
      `select case when not exists (select from pg_stat_replication) then 'none'
        when current_setting('synchronous_standby_names') <> '' then 'synchronous' else 'asynchronous' end standby`,
    )
    return row!.standby
  }

  /** Revokes PUBLIC's right to run the functions for applications. A restore with `--no-acl` grants it, as for any new function. */
  async closeFunctions(): Promise<string[]> {
    const open = await this.#openFunctions()
    if (open === '') return []
    const revoke = `revoke all on function ${open} from public`
    // Only the check below tells the outcome: without the right, a revoke does nothing, and one of two concurrent
    // revokes fails.
    await this.pool.query(revoke).catch((error: unknown) => areaLog('store').debug(describeError(error)))
    const problem = `every role with the schema of the store ${this.location} could read its states and steer its runs through ${open}`
    const grant = 'grant execute on them to the roles that need them'
    if ((await this.#openFunctions()) !== '') return [`${problem}: have their owner run '${revoke}', and ${grant}`]
    areaLog('store').warn(`${problem}, as after a restore with --no-acl. They are now closed: ${grant}`)
    return []
  }

  async vacuumWarning(): Promise<string | undefined> {
    const { findVacuumBlocker } = await import('./vacuum.ts')
    const blocker = await findVacuumBlocker(this.pool)
    return (
      blocker && `the store ${this.location} keeps its dead rows and gets slower, because vacuum waits for ${blocker}`
    )
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.pool[Symbol.asyncDispose]()
  }

  /** Of processes that migrate at once, the first succeeds and the others fail. */
  #statements(pending: readonly Migration[]): string {
    const meta = `${this.name}.meta`
    const applied = pending[0]!.number - 1
    const lock = `do $$ begin perform ${DURABLE}, pg_advisory_xact_lock(hashtextextended('greenroom', 0)); end $$;`
    const check = `do $$ begin
  if (select ${numberInMeta('migration')} from ${meta}) <> ${applied} then raise 'the store is not at migration ${applied}'; end if;
end $$;`
    const sql = recordedSql(pending, meta)
    if (applied === 0) return `${lock}\n\n${sql}\nupdate ${meta} set created_at_migration = migration;`
    return `${lock}\nset local lock_timeout = ${MIGRATION_LOCK_MS};\n${check}\n\n${sql}`
  }

  /** The functions for applications that PUBLIC may run, as a list for SQL. The others have their caller's rights. */
  async #openFunctions(): Promise<string> {
    const rows = await this.pool.query<{ name: string }>(
      `select proname "name" from pg_proc where pronamespace = to_regnamespace($1) and prosecdef
      and proname in ('start', 'request', 'once') and has_function_privilege('public', oid, 'execute') order by 1`,
      [this.name],
    )
    return rows.map(({ name }) => `${this.name}.${name}`).join(', ')
  }

  async #readMeta<Value>(expression: string): Promise<Value> {
    const [meta] = await this.pool.query<{ value: Value }>(`select ${expression} "value" from ${this.name}.meta`)
    if (meta !== undefined) return meta.value
    throw new StoreFailed(`the store ${this.location} has no row in ${this.name}.meta: restore it from a backup`)
  }
}

async function checkServer(pool: Pool, location: string): Promise<void> {
  const [server] = await pool.query<{ encoding: string; major: number }>(
    "select getdatabaseencoding() as encoding, current_setting('server_version_num')::integer / 10000 major",
  )
  const { encoding, major } = server!
  if (major < OLDEST_POSTGRES)
    throw new StoreFailed(`the store ${location} is on PostgreSQL ${major}: upgrade it to ${OLDEST_POSTGRES} or later`)
  if (encoding !== 'UTF8')
    throw new StoreFailed(
      `the store ${location} has the encoding ${encoding}: create a database with 'createdb -E UTF8 -T template0'`,
    )
}

/** Reads only the catalogue, which every role may. Another program's table may be named `meta` too. */
async function hasStore(pool: Pool, schema: string): Promise<boolean> {
  const columns = await pool.query(
    `select from pg_class join pg_attribute on attrelid = pg_class.oid
    where relnamespace = to_regnamespace($1) and relname = 'meta' and attname in ('format', 'id', 'purged')`,
    [schema],
  )
  return columns.length === 3
}

/** Release 0.3.0 ignored the URL's schema, so its users have their data in the default one. */
async function hasStoreOfFirstRelease(pool: Pool): Promise<boolean> {
  if (!(await hasStore(pool, DEFAULT_SCHEMA))) return false
  // A store that this role may not read cannot have been its own.
  const [rights] = await pool.query<{ usable: number }>(
    `select has_schema_privilege('${DEFAULT_SCHEMA}', 'usage')::integer usable`,
  )
  if (rights!.usable === 0) return false
  const rows = await pool.query(`select from ${DEFAULT_SCHEMA}.meta where ${numberInMeta('created_at_migration')} = 1`)
  return rows.length > 0
}

/** A column that migration 2 adds. Before that, its value is 1. */
function numberInMeta(column: string): string {
  return `coalesce((to_jsonb(meta) ->> '${column}')::integer, 1)`
}

/** `readStoreUrl` allows no quotes in the name. */
function quote(name: string): string {
  return `"${name}"`
}
