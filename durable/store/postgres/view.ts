// The view of one kind's fields in PostgreSQL.
import { hash } from 'node:crypto'
import { declarationPath, NUMBER_AT } from '../format.ts'
import { ownColumn, quoteName, quoteText, viewName } from '../query-sql.ts'
import type { FieldLayout } from '../store-queries.ts'
import { prefixRange } from '../text-order.ts'
import type { Pool } from './pool.ts'

/** The first day of PostgreSQL's timestamps, in milliseconds since 1970. */
const FIRST_TIME = -210_866_803_200_000
/** The wait for reports that read a view, before it is replaced. It is tried again later. @limit Internal */
const VIEW_LOCK_MS = 2_000

/** A view whose columns change must be dropped, so this gives its readers their rights again. */
export async function viewStatements(pool: Pool, schema: string, layout: FieldLayout): Promise<string[]> {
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
  const mismatches = fields
    .filter(({ type }) => type !== 'mixed')
    .map(({ name, type }) => `left(fields ->> ${quoteText(name)}, 1) not in ('-', '${type[0]}')`)
  const isStale = [`fields_version is distinct from ${current}`, ...mismatches].join(' or ')
  const { from, to } = prefixRange(`${kind}/`)
  const isOfKind = `path >= ${quoteText(from)} and path < ${quoteText(to)}`
  return `      select ${[
    `substr(path, ${kind.length + 2}) as ${ownColumn('key', fields)}`,
    `coalesce(${isStale}, true) as ${ownColumn('stale', fields)}`,
    ...columns,
  ].join(',\n        ')}
      from (select path, fields_version, fields from ${schema}.entities where ${isOfKind}) entities`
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
