import { withMeshName } from '../../kit/mesh/with-mesh.ts'
import type { Output } from '../../kit/output/output.ts'
import { visible } from '../../../node/actor/safe-text.ts'
import { readLayouts } from '../../../durable/fields/declaration.ts'
import { migrate, type Migration, pendingMigrations, type StoreSchema } from '../../../durable/store/migrations.ts'
import { openSchema, openStore } from '../../../durable/store/open-store.ts'
import { placeWarnings } from '../../../durable/store/review-store.ts'
import { type Store, StoreFailed } from '../../../durable/store/store.ts'
import type { StoreOptions } from './declare.ts'
import { checkChoice, chooseStore } from './with-store.ts'

/** Applies the store's pending migrations and creates its indexes and views, or prints their SQL. Returns the exit code. */
export async function migrateStore(options: StoreOptions['migrate']): Promise<number> {
  const { create = false, sql = false } = options
  return await withMeshName(options, async (_mesh, output) => {
    const warnings = await checkChoice(options, create)
    const { url, from } = await chooseStore(options, create)
    // A SQLite file is created when it is opened, which printing must not do.
    await using schema = await openSchema(url, { from, create: create && !(sql && url.startsWith('sqlite:')) })
    const openTables = async (): Promise<Store> => await openStore(url, { from, create: false })
    if (sql) await printScript(schema, openTables, output)
    else await applyPending(schema, openTables, create, output)
    for (const warning of [...warnings, ...placeWarnings(schema)]) output.note(`warning: ${visible(warning)}`)
  })
}

async function printScript(schema: StoreSchema, openTables: () => Promise<Store>, output: Output): Promise<void> {
  const pending = await pendingMigrations(schema)
  const ofMigrations = pending.length === 0 ? [] : [await schema.script(pending)]
  const sql = [...ofMigrations, ...(await layoutScripts(schema, openTables))].join('\n\n')
  if (output.json) await output.document({ store: schema.location, pending: pending.map(withoutSql), sql })
  else if (sql === '') output.note(`${visible(schema.location)} is up to date`)
  else await output.line(sql)
}

/** The SQL for the views and indexes that replicas have declared. */
async function layoutScripts(schema: StoreSchema, openTables: () => Promise<Store>): Promise<string[]> {
  if (schema.layoutScript === undefined || (await schema.applied()) === 0) return []
  await using store = await openTables()
  const scripts: string[] = []
  const printed = new Set<string>()
  for (const layout of await readLayouts(store)) {
    // Kinds share some indexes.
    const statements = (await schema.layoutScript(layout)).filter((statement) => !printed.has(statement))
    for (const statement of statements) printed.add(statement)
    if (statements.length > 0)
      scripts.push([`-- The fields of ${layout.kind}. Run this outside a transaction.`, ...statements].join('\n'))
  }
  return scripts
}

async function applyPending(
  schema: StoreSchema,
  openTables: () => Promise<Store>,
  create: boolean,
  output: Output,
): Promise<void> {
  if (!create && (await schema.applied()) === 0)
    throw new StoreFailed(`the store ${schema.location} does not exist: check its URL, or add --create`)
  const applied = await migrate(schema)
  const migration = await schema.applied()
  if (!output.json)
    for (const { number, summary } of applied) await output.line(`applied migration ${number}, which ${summary}`)
  await using store = await openTables()
  const onWait = (why: string | undefined): void => {
    if (why !== undefined) output.note(visible(why))
  }
  for (const layout of await readLayouts(store)) await store.indexFields!(layout, { onWait })
  if (output.json) return await output.document({ store: schema.location, migration, applied: applied.map(withoutSql) })
  await output.line(`${visible(schema.location)} is up to date, at migration ${migration}`)
}

function withoutSql({ number, isBreaking, summary }: Migration): object {
  return { number, breaking: isBreaking, summary }
}
