import { Semaphore } from '../../../node/async/semaphore.ts'
import { waitAtMost } from '../../../node/async/wait-at-most.ts'
import { currentScope } from '../../../node/scopes/cancel-scope.ts'
import type { FieldLayout, IndexingOptions } from '../store-queries.ts'
import { StoreFailed } from '../store.ts'
import { sqlStateOf } from './errors.ts'
import { layoutChanges, NO_TIMEOUTS } from './layout.ts'
import type { PostgresSchema } from './schema.ts'

/** How long PostgreSQL may take to build an index of fields. It is then tried again. @limit Internal */
const INDEX_BUILD_MS = 6 * 60 * 60 * 1_000
/** How often a replica asks what its build waits for. */
const BLOCKER_CHECK_MS = 2_000
/** The SQLSTATE of a statement's timeout. */
const CANCELLED = '57014'
/** The SQLSTATE of a name that is taken. */
const DUPLICATE_NAME = '42P07'

/** Any role sees a session's user and application, but the start of its transaction only for its own. */
const FIND_BLOCKER = `
  select blocker pid, usename "user", application_name application, extract(epoch from now() - xact_start)::integer seconds
  from pg_locks build cross join unnest(pg_blocking_pids(build.pid)) blocker left join pg_stat_activity a on a.pid = blocker
  where relation = $1::regclass and mode = 'ShareUpdateExclusiveLock'
    and database = (select oid from pg_database where datname = current_database())
  order by granted desc, xact_start limit 1`

export interface Session {
  /** 0 for a prepared transaction. */
  readonly pid: number
  readonly user: string | null
  readonly application: string | null
  readonly seconds?: number | null
}

/** Creates and drops the indexes and views of fields, on a connection that may wait for hours. */
export class IndexBuilder {
  readonly #schema: PostgresSchema
  /** Two builds on one table would wait for each other. */
  readonly #building = new Semaphore(1, Infinity, Error)

  constructor(schema: PostgresSchema) {
    this.#schema = schema
  }

  /** @throws StoreFailed */
  async apply(layout: FieldLayout, options: IndexingOptions): Promise<void> {
    await this.#building.acquire(currentScope())
    try {
      await this.#applyChanges(layout, options)
    } catch (error) {
      if (sqlStateOf(error) !== DUPLICATE_NAME) throw error
      // Another replica may have created the index since it was found missing. A name that is really taken fails again.
      await this.#applyChanges(layout, options)
    } finally {
      this.#building.release()
    }
  }

  async #applyChanges(layout: FieldLayout, { onWait }: IndexingOptions): Promise<void> {
    const changes = await layoutChanges(this.#schema.pool, this.#schema.name, layout)
    if (changes.length === 0) return
    await this.#requireNoOtherBuild()
    const running = this.#runEach(changes)
    if (onWait !== undefined) await this.#reportWaits(running, onWait)
    await running
  }

  /** A view that cannot be replaced must not cost the indexes, nor one index the others. @throws the first failure */
  async #runEach(changes: readonly string[][]): Promise<void> {
    using connection = await this.#schema.pool.reserve(INDEX_BUILD_MS)
    // Behind a pooler, the setting would stay for other clients.
    const isDirect = await connection.ownsSession()
    if (isDirect) await connection.query(NO_TIMEOUTS)
    const failures: unknown[] = []
    for (const change of changes) {
      try {
        for (const statement of change) await connection.query(statement)
      } catch (error) {
        failures.push(isDirect ? error : this.#explainPooled(error))
      }
    }
    if (failures.length > 0) throw failures[0]
  }

  #explainPooled(error: unknown): unknown {
    if (sqlStateOf(error) !== CANCELLED) return error
    return new StoreFailed(
      `the store ${this.#schema.location} has cancelled a build, and its statement_timeout cannot be lifted behind a pooler: run 'greenroom entities migrate' with the server's direct URL`,
      { cause: error },
    )
  }

  async #reportWaits(running: Promise<void>, onWait: NonNullable<IndexingOptions['onWait']>): Promise<void> {
    const ended = Promise.allSettled([running])
    while ((await waitAtMost(BLOCKER_CHECK_MS, ended)) === undefined) {
      // The build may well go on, and it reports its own failure.
      const blocker = await this.#describeBlocker().catch(() => undefined)
      onWait(blocker)
    }
    onWait(undefined)
  }

  /** Throws while another session builds an index. That index is invalid until then, and would be dropped as a failed build. */
  async #requireNoOtherBuild(): Promise<void> {
    const { name, location, pool } = this.#schema
    const sql = 'select from pg_stat_progress_create_index where datname = current_database() and relid = $1::regclass'
    if ((await pool.query(sql, [`${name}.entities`])).length === 0) return
    const cure = (await this.#describeBlocker()) ?? 'wait for that'
    throw new StoreFailed(`the store ${location} is building another index: ${cure}`, { isTransient: true })
  }

  async #describeBlocker(): Promise<string | undefined> {
    const { name, pool } = this.#schema
    const [blocker] = await pool.query<Session>(FIND_BLOCKER, [`${name}.entities`])
    return blocker && `the build waits for ${describeSession(blocker)}`
  }
}

/** Names a transaction that something waits for, and the way to end it. */
export function describeSession({ pid, user, application, seconds = null }: Session): string {
  if (pid === 0) return 'a prepared transaction: find it in pg_prepared_xacts, and end it'
  const facts = [`process ${pid}`]
  if (user) facts.push(`user ${JSON.stringify(user)}`)
  if (application) facts.push(`application ${JSON.stringify(application)}`)
  if (seconds !== null) facts.push(`open for ${seconds} s`)
  return `a transaction (${facts.join(', ')}): let it end, or run select pg_terminate_backend(${pid})`
}
