// The benchmark's query through the database's driver, on the store's own tables and index. It decodes nothing.
import { DatabaseSync } from 'node:sqlite'
import pg from 'pg'
import { fieldText } from '../../durable/fields/field-text.ts'
import { INDEXED_PATH, indexForm, isCutSql, startSql } from '../../durable/store/postgres/indexes.ts'
import { indexName, tagOf } from '../../durable/store/query-sql.ts'
import { INDEX, nextFilter, RESULTS } from './bookings.ts'

export interface DirectQuery extends AsyncDisposable {
  readonly run: () => Promise<void>
}

export async function openDirectQuery(url: string, kind: string): Promise<DirectQuery> {
  return url.startsWith('sqlite:') ? openSqlite(url.slice('sqlite:'.length), kind) : await openPostgres(url, kind)
}

function openSqlite(file: string, kind: string): DirectQuery {
  const db = new DatabaseSync(file)
  const [tenant, status, at] = INDEX.map((name) => `json_extract(data, '$."${name}"')`)
  const statement = db.prepare(`select f.path, state from entity_field_values f indexed by ${indexName(kind, INDEX)}
    cross join entities e on e.path = f.path
    where instr(tags, '${tagOf(kind, INDEX)}') > 0 and ${tenant} = ? and ${status} = ? and ${at} >= ?
    order by ${at} desc, f.path desc limit ${RESULTS}`)
  return { run: async () => check(statement.all(...nextValues())), [Symbol.asyncDispose]: async () => db.close() }
}

async function openPostgres(url: string, kind: string): Promise<DirectQuery> {
  const client = new pg.Client(url)
  await client.connect()
  const [tenant, status, at] = INDEX.map((field) => startSql(field, INDEX))
  const sql = `select path, state from greenroom.entities
    where ${indexForm(kind, INDEX).predicate} and ${isCutSql(INDEX)} = 0 and ${tenant} = $1 and ${status} = $2 and ${at} >= $3
    order by ${at} desc, ${INDEXED_PATH} desc limit ${RESULTS}`
  return {
    run: async () => check((await client.query(sql, nextValues())).rows),
    [Symbol.asyncDispose]: async () => await client.end(),
  }
}

function nextValues(): string[] {
  const { tenant, status, at } = nextFilter()
  return [tenant, status, at.gte].map((value) => fieldText(value, 'a value'))
}

function check(rows: readonly unknown[]): void {
  if (rows.length !== RESULTS) throw new Error(`the driver has found ${rows.length} bookings`)
}
