// The indexes and the view of one kind's fields in SQLite.
import { declarationPath, NUMBER_AT } from '../format.ts'
import { isSharedIndex } from '../index-use.ts'
import { indexName, ownColumn, ownerOf, quoteName, quoteText, tagOf, viewName } from '../query-sql.ts'
import type { FieldLayout } from '../store-queries.ts'
import type { SqliteLayout } from './field-tables.ts'

/** Older programs, such as the `sqlite3` that makes a backup, cannot open a schema with the operator `->>`. */
export function fieldSql(name: string): string {
  return `json_extract(data, ${quoteText(`$."${name}"`)})`
}

/** An index holds only the rows that have its tag. So it begins empty, and is filled in slices. */
export function indexForm(kind: string, index: readonly string[]): { name: string; tag: string; predicate: string } {
  const owner = ownerOf(kind, index)
  const tag = tagOf(owner, index)
  return { name: indexName(owner, index), tag, predicate: `instr(tags, '${tag}') > 0` }
}

export function layoutOf(layout: FieldLayout): SqliteLayout {
  const { kind, indexes } = layout
  const view = viewName(kind)
  return {
    kind,
    indexPattern: `*_${tagOf(kind)}_????????`,
    indexes: indexes.map((index) => {
      const { name, tag, predicate } = indexForm(kind, index)
      const columns = [...(isSharedIndex(index) ? ['kind'] : []), ...index.map(fieldSql), 'path'].join(', ')
      const sql = `create index if not exists ${quoteName(name)} on entity_field_values (${columns}) where ${predicate}`
      return { name, tag, sql }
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
