import { withMeshName } from '../../../cli/mesh/with-mesh.ts'
import type { Output } from '../../../cli/output/output.ts'
import { visible } from '../../../node/actor/safe-text.ts'
import { migrate, type Migration, pendingMigrations, type StoreSchema } from '../migrations.ts'
import { openSchema } from '../open-store.ts'
import { placeWarnings } from '../review-store.ts'
import { StoreFailed } from '../store.ts'
import type { StoreOptions } from './declare.ts'
import { checkChoice, chooseStore } from './with-store.ts'

/** Applies the store's pending migrations, or prints their SQL. Returns the exit code. */
export async function migrateStore(options: StoreOptions['migrate']): Promise<number> {
  const { create = false, sql = false } = options
  return await withMeshName(options, async (_mesh, output) => {
    const warnings = await checkChoice(options, create)
    const { url, from } = await chooseStore(options, create)
    // A SQLite file is created when it is opened, which printing must not do.
    await using schema = await openSchema(url, { from, create: create && !(sql && url.startsWith('sqlite:')) })
    if (sql) await printScript(schema, output)
    else await applyPending(schema, create, output)
    for (const warning of [...warnings, ...placeWarnings(schema)]) output.note(`warning: ${visible(warning)}`)
  })
}

async function printScript(schema: StoreSchema, output: Output): Promise<void> {
  const pending = await pendingMigrations(schema)
  const sql = pending.length === 0 ? '' : await schema.script(pending)
  if (output.json) await output.document({ store: schema.location, pending: pending.map(withoutSql), sql })
  else if (pending.length === 0) output.note(`${visible(schema.location)} is up to date`)
  else await output.line(sql)
}

async function applyPending(schema: StoreSchema, create: boolean, output: Output): Promise<void> {
  if (!create && (await schema.applied()) === 0)
    throw new StoreFailed(`the store ${schema.location} does not exist: check its URL, or add --create`)
  const applied = await migrate(schema)
  const migration = await schema.applied()
  if (output.json) return await output.document({ store: schema.location, migration, applied: applied.map(withoutSql) })
  for (const { number, summary } of applied) await output.line(`applied migration ${number}, which ${summary}`)
  await output.line(`${visible(schema.location)} is up to date, at migration ${migration}`)
}

function withoutSql({ number, isBreaking, summary }: Migration): object {
  return { number, breaking: isBreaking, summary }
}
