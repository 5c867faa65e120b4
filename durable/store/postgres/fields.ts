// Queries in PostgreSQL. The fields are two columns of an entity's row, so they commit with it.
import { Semaphore } from '../../../node/async/semaphore.ts'
import { currentScope } from '../../../node/scopes/cancel-scope.ts'
import { STORE_PAGE, STORE_PAGE_BYTES } from '../format.ts'
import type { FoundRow } from '../match-rows.ts'
import { conditionsSql, type Dialect, orderSql } from '../query-sql.ts'
import type { FieldLayout, StoreFilter, StoreQuery } from '../store-queries.ts'
import { type FieldStore, StoreFailed } from '../store.ts'
import { fieldSql, INDEXED_PATH, layoutStatements, predicateOf, VERSION } from './layout.ts'
import type { Pool } from './pool.ts'
import type { PostgresSchema } from './schema.ts'
import { awaitStandby, isStoreIn } from './sql.ts'

/** How long PostgreSQL may take to build an index of fields. It is then tried again. @limit Internal */
const INDEX_BUILD_MS = 6 * 60 * 60 * 1_000

/** The forms of indexed queries that stay prepared. Any others are planned each time. @limit Internal */
const MAX_PREPARED_QUERIES = 200

export class PostgresFields implements FieldStore, AsyncDisposable {
  readonly #schema: PostgresSchema
  readonly #id: string
  readonly #guard: string
  /** Slow queries must not take the connections of commits. */
  readonly #readers: Pool
  readonly #builder: Pool
  readonly #prepared = new Set<string>()
  /** Two builds on one table would wait for each other. */
  readonly #building = new Semaphore(1, Infinity, Error)

  /** @param isReader whether to read only what is there, without waiting for a standby */
  constructor(schema: PostgresSchema, id: string, isReader: boolean) {
    this.#schema = schema
    this.#id = id
    this.#guard = isReader
      ? isStoreIn(schema.name)
      : `${isStoreIn(schema.name)} and ${awaitStandby(schema.name, 'true')}`
    this.#readers = schema.openPool()
    this.#builder = schema.openPool(INDEX_BUILD_MS)
  }

  async queryByFields(query: StoreQuery): ReturnType<FieldStore['queryByFields']> {
    const values: unknown[] = [this.#id]
    const dialect = dialectOf(query, values)
    const order = orderSql(query.order, dialect)
    const sql = `
      select 0 n, null path, null rev, null "version", null state, ${this.#stalePaths(query)} "values" where ${this.#guard}
      union all
      select n, path, rev, version, state, fields::json from (
        select *, row_number() over sorted n, sum(octet_length(state)) over sorted - octet_length(state) as before
        from (select * ${this.#matches(query, dialect)} order by ${order} limit ${Number(query.limit)}) first
        window sorted as (order by ${order} rows unbounded preceding)) sized
      where before <= ${STORE_PAGE_BYTES} order by n`
    // Planning takes longer than reading a page of an index, and the plan does not depend on the values.
    if (query.index !== undefined && this.#prepared.size < MAX_PREPARED_QUERIES) this.#prepared.add(sql)
    const run = this.#prepared.has(sql) ? this.#readers.prepared : this.#readers.query
    const [first, ...rows] = await run<FoundRow>(sql, values)
    return { rows, stale: first!.values as unknown as string[] }
  }

  async countByFields(filter: StoreFilter): ReturnType<FieldStore['countByFields']> {
    const values: unknown[] = [this.#id]
    const stale = filter.version === 0 ? "'[]'::json" : this.#stalePaths(filter)
    const sql = `select (select count(*) ${this.#matches(filter, dialectOf(filter, values))}), ${stale} stale where ${this.#guard}`
    const [answer] = await this.#readers.query<{ count: number; stale: string[] }>(sql, values)
    return answer!
  }

  /** A locked row is being changed, so it is skipped, and this statement cannot deadlock with a commit. */
  async setFields(rows: Parameters<FieldStore['setFields']>[0]): Promise<void> {
    const { name } = this.#schema
    // The insert always conflicts with the locked row. Unlike an update with a join, it never scans the table.
    const sql = `
      insert into ${name}.entities
      select w.path, 0, 0, '', (w.fields ->> 'version')::integer, w.fields -> 'values'
      from json_to_recordset($2) w(path text, rev bigint, fields jsonb),
        lateral (select rev from ${name}.entities where path = w.path limit 1 for update skip locked) stored
      where stored.rev = w.rev and ${isStoreIn(name)}
      on conflict (path) do update set fields_version = excluded.fields_version, fields = excluded.fields`
    await this.#readers.query(sql, [this.#id, JSON.stringify(rows)])
  }

  async indexFields(layout: FieldLayout): Promise<void> {
    await this.#building.acquire(currentScope())
    try {
      const statements = await layoutStatements(this.#builder, this.#schema.name, layout)
      if (statements.length > 0) await this.#requireNoOtherBuild()
      await this.#runEach(statements)
    } finally {
      this.#building.release()
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([this.#readers[Symbol.asyncDispose](), this.#builder[Symbol.asyncDispose]()])
  }

  /** A view that cannot be replaced must not cost the indexes, nor one index the others. @throws the first failure */
  async #runEach(statements: readonly string[]): Promise<void> {
    const failures: unknown[] = []
    for (const statement of statements)
      await this.#builder.query(statement).catch((error: unknown) => failures.push(error))
    if (failures.length > 0) throw failures[0]
  }

  /** An index is invalid while it is built, and would be taken for the remains of a failed build. */
  async #requireNoOtherBuild(): Promise<void> {
    const { name, location } = this.#schema
    const sql = 'select from pg_stat_progress_create_index where datname = current_database() and relid = $1::regclass'
    if ((await this.#builder.query(sql, [`${name}.entities`])).length === 0) return
    throw new StoreFailed(`the store ${location} is building another index: wait for that`, { isTransient: true })
  }

  #matches(filter: StoreFilter, dialect: Dialect): string {
    const { kind, version, index, acceptsAnyVersion } = filter
    const isCurrent = acceptsAnyVersion === true ? '> 0' : `= ${Number(version)}`
    const conditions = [conditionsSql(filter, dialect)]
    // The planner has no statistics for this form, and so takes it to keep many rows.
    if (version !== 0) conditions.push(`case when fields_version ${isCurrent} then true end`)
    if (index !== undefined) conditions.push(predicateOf(kind, index))
    return `from ${this.#schema.name}.entities where ${conditions.join(' and ')}`
  }

  /** The order makes the planner read the kind's index of versions, in which it finds nothing at once. */
  #stalePaths({ kind, version, acceptsAnyVersion }: StoreFilter): string {
    const tests = acceptsAnyVersion === true ? ['< 1'] : [`< ${Number(version)}`, `> ${Number(version)}`]
    const sides = tests.map(
      (test) => `(select path from ${this.#schema.name}.entities
        where ${predicateOf(kind)} and ${VERSION} ${test} order by ${VERSION} limit ${STORE_PAGE})`,
    )
    return `to_json(array(select path from (${sides.join(' union all ')}) stale limit ${STORE_PAGE}))`
  }
}

function dialectOf({ index }: StoreFilter, values: unknown[]): Dialect {
  const bind = (value: unknown): string => `$${values.push(value)}`
  return {
    path: index === undefined ? 'path' : INDEXED_PATH,
    field: fieldSql,
    bind,
    isAnyOf: (expression, list) => `${expression} = any(${bind(list)}::text[])`,
  }
}
