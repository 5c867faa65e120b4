// Queries in SQLite. This file writes their SQL, and field-tables.ts runs it in the store's threads.
import { Semaphore } from '../../../node/async/semaphore.ts'
import { currentScope } from '../../../node/scopes/cancel-scope.ts'
import { declarationPath, NUMBER_AT, STORE_PAGE } from '../format.ts'
import {
  conditionsSql,
  type Dialect,
  indexName,
  orderSql,
  ownColumn,
  quoteName,
  quoteText,
  tagOf,
  viewName,
} from '../query-sql.ts'
import type { FieldLayout, StoreFilter, StoreQuery } from '../store-queries.ts'
import { type FieldStore, StoreFailed } from '../store.ts'
import type { SqliteLayout, SqliteSelect } from './field-tables.ts'
import type { SqliteThread } from './thread.ts'

/** The threads in which one actor queries SQLite. Further queries wait. @limit Internal */
const SQLITE_READERS = 4

export class SqliteFields implements FieldStore, AsyncDisposable {
  readonly #writer: SqliteThread
  readonly #permits = new Semaphore(SQLITE_READERS, Infinity, Error)
  /** A slow query must not hold up commits, so each has a thread to itself. */
  readonly #readers: Promise<SqliteThread>[] = []
  readonly #idle: SqliteThread[] = []
  #isClosed = false

  constructor(writer: SqliteThread) {
    this.#writer = writer
  }

  async queryByFields(query: StoreQuery): ReturnType<FieldStore['queryByFields']> {
    const select = selectOf(query, (rows, conditions, dialect) => {
      const order = orderSql(query.order, dialect)
      return `select f.path, e.rev, e.version, e.state, data from ${rows} cross join entities e on e.path = f.path
        where ${conditions} order by ${order} limit ${Number(query.limit)}`
    })
    const { rows, stale } = await this.#read(async (reader) => await reader.run('query', select))
    const found = rows.map(({ path, rev, version, state, data }) => ({
      path,
      rev,
      version,
      state,
      values: JSON.parse(data) as Record<string, string>,
    }))
    return { rows: found, stale }
  }

  async countByFields(filter: StoreFilter): ReturnType<FieldStore['countByFields']> {
    const select = selectOf(filter, (rows, conditions) => `select count(*) count from ${rows} where ${conditions}`)
    return await this.#read(async (reader) => await reader.run('count', select))
  }

  async setFields(rows: Parameters<FieldStore['setFields']>[0]): Promise<void> {
    await this.#writer.run('setFields', rows)
  }

  async indexFields(layout: FieldLayout): Promise<void> {
    await this.#writer.run('applyLayout', layoutOf(layout))
    // Commits get their turn between the slices.
    while (await this.#writer.run('sweepFields', layout.kind, STORE_PAGE)) await currentScope().checkpoint()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isClosed = true
    // A reader that could not be opened has given its error to its query.
    await Promise.allSettled(this.#readers.splice(0).map(async (reader) => await (await reader)[Symbol.asyncDispose]()))
  }

  async #read<T>(use: (reader: SqliteThread) => Promise<T>): Promise<T> {
    await this.#permits.acquire(currentScope())
    try {
      const reader = this.#idle.pop() ?? (await this.#openReader())
      return await use(reader).finally(() => this.#idle.push(reader))
    } finally {
      this.#permits.release()
    }
  }

  async #openReader(): Promise<SqliteThread> {
    if (this.#isClosed) throw new StoreFailed(`${this.#writer.name} is closed`)
    const opening = this.#writer.another()
    this.#readers.push(opening)
    try {
      return await opening
    } catch (error) {
      void this.#readers.splice(this.#readers.indexOf(opening), 1)
      throw error
    }
  }
}

/** @param statement gets the table to read, with or without the index, and the conditions on its rows */
function selectOf(
  filter: StoreFilter,
  statement: (rows: string, conditions: string, dialect: Dialect) => string,
): SqliteSelect {
  const { kind, version, index, acceptsAnyVersion } = filter
  const values: string[] = []
  const bind = (value: string): string => {
    values.push(value)
    return '?'
  }
  const dialect: Dialect = {
    path: 'f.path',
    field: fieldSql,
    bind,
    isAnyOf: (expression, list) => `${expression} in (select value from json_each(${bind(JSON.stringify(list))}))`,
  }
  const ofValues = conditionsSql(filter, dialect)
  if (version === 0) return { kind, version, values, sql: statement('entities f', ofValues, dialect) }
  // The plus keeps SQLite from choosing the index of versions.
  const conditions = `${ofValues} and +f.version ${acceptsAnyVersion === true ? '> 0' : `= ${Number(version)}`}`
  const select = {
    kind,
    version,
    acceptsAnyVersion,
    values,
    sql: statement('entity_field_values f', conditions, dialect),
  }
  if (index === undefined) return select
  const rows = `entity_field_values f indexed by ${quoteName(indexName(kind, index))}`
  const sql = statement(rows, `${conditions} and ${predicateOf(kind, index)}`, dialect)
  return { ...select, withIndex: { tag: tagOf(kind, index), sql } }
}

/** Older programs, such as the `sqlite3` that makes a backup, cannot open a schema with the operator `->>`. */
function fieldSql(name: string): string {
  return `json_extract(data, ${quoteText(`$."${name}"`)})`
}

/** An index holds only the rows that have its tag. So it begins empty, and is filled in slices. */
function predicateOf(kind: string, index: readonly string[]): string {
  return `instr(tags, '${tagOf(kind, index)}') > 0`
}

function layoutOf(layout: FieldLayout): SqliteLayout {
  const { kind, indexes } = layout
  const view = viewName(kind)
  return {
    kind,
    indexPattern: `*_${tagOf(kind)}_????????`,
    indexes: indexes.map((index) => {
      const name = indexName(kind, index)
      const columns = [...index.map(fieldSql), 'path'].join(', ')
      const sql = `create index if not exists ${quoteName(name)} on entity_field_values (${columns}) where ${predicateOf(kind, index)}`
      return { name, tag: tagOf(kind, index), sql }
    }),
    // SQLite stores the first words in capitals, and the text is compared with what it has stored.
    view: { name: view, sql: `CREATE VIEW ${quoteName(view)} as ${viewQuery(layout)}` },
  }
}

function viewQuery({ kind, fields }: FieldLayout): string {
  const current = `(select version from entities where path = ${quoteText(declarationPath(kind))})`
  const columns = [
    `substr(e.path, ${kind.length + 2}) as "${ownColumn('key', fields)}"`,
    `coalesce(f.version <> ${current}, 1) as ${ownColumn('stale', fields)}`,
    ...fields.map(({ name }) => `${columnSql(fieldSql(name))} as ${quoteName(name)}`),
  ]
  return `select ${columns.join(',\n  ')}
from entities e left join entity_field_values f on f.path = e.path
where e.path >= ${quoteText(`${kind}/`)} and e.path < ${quoteText(`${kind}0`)}`
}

function columnSql(text: string): string {
  const number = `cast(substr(${text}, ${NUMBER_AT + 1}) as numeric)`
  const date = `strftime('%Y-%m-%dT%H:%M:%fZ', ${number} / 1000.0, 'unixepoch')`
  return `case substr(${text}, 1, 1) when 's' then substr(${text}, 2) when 'n' then ${number} when 'b' then ${text} = 'b1' when 'd' then ${date} end`
}
