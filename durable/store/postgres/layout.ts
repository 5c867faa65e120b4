// Compares the indexes and the view of one kind's fields with what its code declares.
import { indexName, quoteName, tagOf } from '../query-sql.ts'
import type { FieldLayout } from '../store-queries.ts'
import { indexForm, readIndexes } from './indexes.ts'
import type { Pool } from './pool.ts'
import { viewStatements } from './view.ts'

/** Lifts the session's timeouts, which roles often have and a build would exceed. Not every server has all three. */
export const NO_TIMEOUTS = `select set_config(name, '0', false) from pg_settings
  where name in ('statement_timeout', 'lock_timeout', 'transaction_timeout');`

/**
 * The changes that bring a kind's view and indexes up to date. Each is a list of statements, which ends at its first
 * failure. No statement blocks writes, and each is a transaction.
 *
 * @param schema its quoted name
 * @throws StoreFailed
 */
export async function layoutChanges(
  pool: Pool,
  schema: string,
  layout: FieldLayout,
  keepsOldIndexes: () => boolean = () => false,
): Promise<string[][]> {
  const { kind } = layout
  const existing = await readIndexes(pool, schema)
  const wanted = new Map([[], ...layout.indexes].map((index) => [indexName(kind, index), indexForm(kind, index)]))
  const drop = (name: string): string => `drop index concurrently if exists ${schema}.${quoteName(name)};`

  const changes = [await viewStatements(pool, schema, layout)]
  for (const [oldName, { name, columns, predicate }] of wanted) {
    const change: string[] = []
    // An interrupted build leaves an invalid index.
    if (existing.get(name) === false) change.push(drop(name))
    if (existing.get(name) !== true)
      change.push(
        `create index concurrently ${quoteName(name)} on ${schema}.entities (${columns.join(', ')})\n  where ${predicate};`,
      )
    if (existing.has(oldName) && !keepsOldIndexes()) change.push(drop(oldName))
    changes.push(change)
  }

  const ofKind = new RegExp(`_${tagOf(kind)}_[0-9a-f]{8}(_2)?$`)
  const isWanted = (name: string): boolean => wanted.has(name) || wanted.values().some((form) => form.name === name)
  for (const name of existing.keys()) if (ofKind.test(name) && !isWanted(name)) changes.push([drop(name)])
  return changes.filter((change) => change.length > 0)
}
