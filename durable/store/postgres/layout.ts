// The indexes and the view of one kind's fields in PostgreSQL.
import { hash } from 'node:crypto'
import { declarationPath, NUMBER_AT } from '../format.ts'
import { indexName, ownColumn, quoteName, quoteText, tagOf, viewName } from '../query-sql.ts'
import type { FieldLayout } from '../store-queries.ts'
import type { Pool } from './pool.ts'

/** A row without fields has version 0. */
export const VERSION = 'coalesce(fields_version, 0)'
/** The planner has no statistics on fields, and would often read all rows by the primary key. It cannot for this. */
export const INDEXED_PATH = "(path || '')"
/** The first day of PostgreSQL's timestamps, in milliseconds since 1970. */
const FIRST_TIME = -210_866_803_200_000
/** The wait for reports that read a view, before it is replaced. It is tried again later. @limit Internal */
const VIEW_LOCK_MS = 2_000

export function fieldSql(name: string): string {
  return `((fields ->> ${quoteText(name)}) collate "C")`
}

/** Selects a kind's rows. Each index has a form of its own, with which a query chooses it. No kind has a slash. */
export function predicateOf(kind: string, index?: readonly string[]): string {
  return `split_part(path, '/', 1) in (${quoteText(kind)}, '/${tagOf(kind, index)}')`
}

/**
 * The statements that bring a kind's view and indexes up to date. None blocks writes, and each is a transaction.
 *
 * @param schema its quoted name
 * @throws StoreFailed
 */
export async function layoutStatements(pool: Pool, schema: string, layout: FieldLayout): Promise<string[]> {
  return [...(await viewStatements(pool, schema, layout)), ...(await indexStatements(pool, schema, layout))]
}

async function indexStatements(pool: Pool, schema: string, { kind, indexes }: FieldLayout): Promise<string[]> {
  const existing = await pool.query<{ name: string; valid: number }>(
    `select relname "name", indisvalid::integer "valid" from pg_index join pg_class on pg_class.oid = indexrelid
    where relnamespace = to_regnamespace($1) and relname ~ $2`,
    [schema, `_${tagOf(kind)}_[0-9a-f]{8}$`],
  )
  // The one without fields has the versions, and so finds the stale rows.
  const wanted = new Map([[], ...indexes].map((index) => [indexName(kind, index), index]))
  const drop = (name: string): string => `drop index concurrently if exists ${schema}.${quoteName(name)};`
  const creations = [...wanted].flatMap(([name, index]) => {
    const found = existing.find((one) => one.name === name)
    if (found?.valid === 1) return []
    const columns = index.length === 0 ? [`(${VERSION})`] : [...index.map(fieldSql), INDEXED_PATH]
    const create = `create index concurrently ${quoteName(name)} on ${schema}.entities (${columns.join(', ')})
  where ${predicateOf(kind, index)};`
    // An interrupted build leaves an invalid index.
    return found === undefined ? [create] : [drop(name), create]
  })
  return [...creations, ...existing.filter(({ name }) => !wanted.has(name)).map(({ name }) => drop(name))]
}

/** A view whose columns change must be dropped, so this gives its readers their rights again. */
async function viewStatements(pool: Pool, schema: string, layout: FieldLayout): Promise<string[]> {
  const view = `${schema}.${quoteName(viewName(layout.kind))}`
  const definition = `view ${view} as\n${viewQuery(schema, layout)};`
  const comment = `The fields of greenroom's entities ${layout.kind} (${hash('sha256', definition).slice(0, 12)})`
  const sql = 'select from pg_description where objoid = to_regclass($1) and description = $2'
  if ((await pool.query(sql, [view, comment])).length > 0) return []
  const statement = `do $$ declare readers text; begin
  set local lock_timeout = ${VIEW_LOCK_MS};
  begin
    create or replace ${definition}
  exception when invalid_table_definition then
    select string_agg(case grantee when 0 then 'public' else grantee::regrole::text end, ', ') into readers
      from pg_class, aclexplode(relacl) where oid = ${quoteText(view)}::regclass and privilege_type = 'SELECT';
    drop view ${view};
    create ${definition}
    if readers is not null then execute ${quoteText(`grant select on ${view} to `)} || readers; end if;
  end;
  comment on view ${view} is ${quoteText(comment)};
end $$;`
  return [statement]
}

/** The subquery makes the view read-only. A row is also stale if a value has another type than its column. */
function viewQuery(schema: string, { kind, fields }: FieldLayout): string {
  const columns = fields.map((field) => `${columnSql(field)} as ${quoteName(field.name)}`)
  const current = `(select version from ${schema}.entities where path = ${quoteText(declarationPath(kind))})`
  const misfits = fields
    .filter(({ type }) => type !== 'mixed')
    .map(({ name, type }) => `left(fields ->> ${quoteText(name)}, 1) not in ('-', '${type[0]}')`)
  const isStale = [`fields_version is distinct from ${current}`, ...misfits].join(' or ')
  return `      select ${[
    `substr(path, ${kind.length + 2}) as ${ownColumn('key', fields)}`,
    `coalesce(${isStale}, true) as ${ownColumn('stale', fields)}`,
    ...columns,
  ].join(',\n        ')}
      from (select path, fields_version, fields from ${schema}.entities where ${predicateOf(kind)}) entities`
}

function columnSql({ name, type }: FieldLayout['fields'][number]): string {
  const text = `(fields ->> ${quoteText(name)})`
  const number = `substr(${text}, ${NUMBER_AT + 1})::numeric`
  const values = {
    string: `substr(${text}, 2)`,
    number,
    boolean: `${text} = 'b1'`,
    date: `case when ${number} < ${FIRST_TIME} then '-infinity' else to_timestamp(${number} / 1000) end`,
  }
  const cases = Object.entries(values)
    .filter(([one]) => type === 'mixed' || type === one)
    .map(([one, value]) => `when '${one[0]}' then ${type === 'mixed' ? `(${value})::text` : value}`)
  return `case left(${text}, 1) ${cases.join(' ')} end`
}
