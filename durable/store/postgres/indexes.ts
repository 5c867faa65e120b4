// The indexes of fields in PostgreSQL. An entry may have only 2,700 bytes, so it holds the start of each text. A column
// before those says whether any of them was cut.
import { isSharedIndex } from '../index-use.ts'
import { indexName, ownerOf, quoteText, tagOf } from '../query-sql.ts'
import type { Statements } from './pool.ts'

/** Ends the name of each index of this form. */
export const INDEX_SUFFIX = '_2'
/** A row without fields has version 0. */
export const VERSION = 'coalesce(fields_version, 0)'
/** The path in a form that the primary key cannot serve. Without statistics on fields, the planner would often scan that key. */
export const INDEXED_PATH = "(path || '')"
/** The first column of a shared index: the kind with its slash. */
export const KIND_PREFIX = "left(path, strpos(path, '/'))"

/** The characters of text in an entry of an index in PostgreSQL, shared evenly by its fields. The rest is compared in the row. @limit Entities */
const MAX_INDEXED_LENGTH = 384

export interface IndexForm {
  readonly name: string
  /** The index's `where` clause. Each is unique, so a query chooses an index by repeating its clause. */
  readonly predicate: string
  readonly columns: readonly string[]
}

/** @param index its fields. The one without any has the versions, and so finds the stale rows. */
export function indexForm(kind: string, index: readonly string[]): IndexForm {
  const owner = ownerOf(kind, index)
  const name = indexName(owner, index, INDEX_SUFFIX)
  const tag = `'/${tagOf(owner, index)}${INDEX_SUFFIX}'`
  // No path begins with a slash.
  const always = `not starts_with(path, ${tag})`
  if (index.length === 0) return { name, predicate: always, columns: [KIND_PREFIX, `(${VERSION})`] }
  const columns = [isCutSql(index), ...index.map((field) => startSql(field, index)), INDEXED_PATH]
  if (!isSharedIndex(index))
    return { name, predicate: `split_part(path, '/', 1) in (${quoteText(kind)}, ${tag})`, columns }
  const hasFields = index.map((field) => `fields ? ${quoteText(field)}`)
  return { name, predicate: [...hasFields, always].join(' and '), columns: [KIND_PREFIX, ...columns] }
}

export function fieldSql(name: string): string {
  return `((fields ->> ${quoteText(name)}) collate "C")`
}

/** The characters that an index has of each field. Any number or date fits. */
export function startLength(index: readonly string[]): number {
  return Math.floor(MAX_INDEXED_LENGTH / index.length)
}

export function startSql(field: string, index: readonly string[]): string {
  return `(left(fields ->> ${quoteText(field)}, ${startLength(index)}) collate "C")`
}

/** 1 or 0. The planner would rewrite a comparison of a boolean, and then not find the column. */
export function isCutSql(index: readonly string[]): string {
  const lengths = index.map((field) => `length(fields ->> ${quoteText(field)})`)
  return `((greatest(${lengths.join(', ')}) > ${startLength(index)})::integer)`
}

/** Returns by name whether each index of the entities is valid. @param schema its quoted name @throws StoreFailed */
export async function readIndexes(pool: Statements, schema: string): Promise<ReadonlyMap<string, boolean>> {
  const rows = await pool.prepared<{ name: string; valid: number }>(
    `select (select relname from pg_class where oid = indexrelid) "name", indisvalid::integer "valid"
    from pg_index where indrelid = to_regclass($1)`,
    [`${schema}.entities`],
  )
  return new Map(rows.map(({ name, valid }) => [name, valid === 1]))
}
