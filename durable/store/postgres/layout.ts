// Compares the indexes and the view of one kind's fields with what its code declares.
import { quoteName, tagOf } from '../query-sql.ts'
import type { FieldLayout } from '../store-queries.ts'
import { INDEX_SUFFIX, type IndexForm, indexForm, readIndexes } from './indexes.ts'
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
export async function layoutChanges(pool: Pool, schema: string, layout: FieldLayout): Promise<string[][]> {
  const { kind } = layout
  const existing = await readIndexes(pool, schema)
  const wanted = [[], ...layout.indexes].map((index) => indexForm(kind, index))
  const drop = (name: string): string[] => [`drop index concurrently if exists ${schema}.${quoteName(name)};`]
  const build = ({ name, columns, predicate }: IndexForm): string[] => [
    // An interrupted build leaves an invalid index.
    ...(existing.has(name) ? drop(name) : []),
    `create index concurrently ${quoteName(name)} on ${schema}.entities (${columns.join(', ')})\n  where ${predicate};`,
  ]

  const ofKind = new RegExp(`_${tagOf(kind)}_[0-9a-f]{8}(${INDEX_SUFFIX})?$`)
  const unwanted = [...existing.keys()].filter(
    (name) => ofKind.test(name) && !wanted.some((form) => form.name === name),
  )
  // Release 0.5.0 has indexed whole texts, under names without the suffix. Those indexes refuse a long text, so they go first.
  const ofWholeTexts = unwanted.filter((name) => !name.endsWith(INDEX_SUFFIX))
  const undeclared = unwanted.filter((name) => name.endsWith(INDEX_SUFFIX))
  const missing = wanted.filter(({ name }) => existing.get(name) !== true)
  const view = await viewStatements(pool, schema, layout)
  const changes = [...ofWholeTexts.map(drop), view, ...missing.map(build), ...undeclared.map(drop)]
  return changes.filter((change) => change.length > 0)
}
