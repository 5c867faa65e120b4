// Queries in PostgreSQL. The fields are two columns of an entity's row, so they commit with it.
import type { FoundRow } from '../match-rows.ts'
import type { FieldLayout, IndexingOptions, StoreFilter, StoreQuery } from '../store-queries.ts'
import type { FieldStore } from '../store.ts'
import { IndexBuilder } from './index-builder.ts'
import { indexForm, readIndexes } from './indexes.ts'
import type { Statements } from './pool.ts'
import type { PostgresSchema } from './schema.ts'
import { Select } from './select.ts'
import { awaitStandby, isStoreIn } from './sql.ts'

/** How long the list of indexes is used. An outdated one only makes queries slower. */
const INDEX_LIST_MS = 1_000
/** The forms of indexed queries that stay prepared. Any others are planned each time. @limit Internal */
const MAX_PREPARED_QUERIES = 200

export class PostgresFields implements FieldStore {
  readonly #schema: PostgresSchema
  readonly #id: string
  readonly #guard: string
  readonly #readers: Statements
  readonly #builder: IndexBuilder
  readonly #prepared = new Set<string>()
  /** `at` is by `performance.now()`. */
  #indexes: { readonly valid: ReadonlyMap<string, boolean>; at: number } | undefined

  /** @param isReader whether to read only what is there, without waiting for a standby */
  constructor(schema: PostgresSchema, id: string, isReader: boolean) {
    this.#schema = schema
    this.#id = id
    this.#guard = isReader
      ? isStoreIn(schema.name)
      : `${isStoreIn(schema.name)} and ${awaitStandby(schema.name, 'true')}`
    this.#readers = schema.pool.readers
    this.#builder = new IndexBuilder(schema)
  }

  async queryByFields(query: StoreQuery): ReturnType<FieldStore['queryByFields']> {
    const select = await this.#newSelect()
    const [first, ...rows] = await this.#read<FoundRow>(query, select.page(query), select.values)
    return { rows, stale: first!.values as unknown as string[] }
  }

  async countByFields(filter: StoreFilter): ReturnType<FieldStore['countByFields']> {
    const select = await this.#newSelect()
    const [answer] = await this.#read<{ count: number; stale: string[] }>(filter, select.count(filter), select.values)
    return answer!
  }

  async staleKinds(versions: ReadonlyMap<string, number>): Promise<string[]> {
    const select = await this.#newSelect()
    const sql = select.staleKinds(versions)
    if (sql === undefined) return [...versions.keys()]
    const rows = await this.#readers.prepared<{ kind: string }>(sql, select.values)
    return rows.map(({ kind }) => kind)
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

  async indexFields(layout: FieldLayout, options: IndexingOptions = {}): Promise<void> {
    await this.#builder.apply(layout, options)
    this.#indexes = undefined
  }

  async #read<Row>({ index }: StoreFilter, sql: string, values: readonly unknown[]): Promise<Row[]> {
    // Planning takes longer than reading a page of an index, and the plan does not depend on the values.
    if (index !== undefined && this.#prepared.size < MAX_PREPARED_QUERIES) this.#prepared.add(sql)
    const run = this.#prepared.has(sql) ? this.#readers.prepared : this.#readers.query
    return await run<Row>(sql, values)
  }

  async #newSelect(): Promise<Select> {
    const valid = await this.#validIndexes()
    return new Select({
      table: `${this.#schema.name}.entities`,
      storeId: this.#id,
      guard: this.#guard,
      hasIndex: (kind, index) => valid.get(indexForm(kind, index).name) === true,
    })
  }

  async #validIndexes(): Promise<ReadonlyMap<string, boolean>> {
    const known = this.#indexes
    const now = performance.now()
    if (known !== undefined && now - known.at < INDEX_LIST_MS) return known.valid
    // Other queries use the old list meanwhile.
    if (known !== undefined) known.at = now
    const valid = await readIndexes(this.#readers, this.#schema.name)
    this.#indexes = { valid, at: now }
    return valid
  }
}
