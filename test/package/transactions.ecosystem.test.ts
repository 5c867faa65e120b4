import { cp, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { execute, INSTALL_MS, newProject } from '../support/installed.ts'
import { startPostgres, whyNoPgBouncer } from '../support/postgres.ts'
import { generatePrismaClient } from './support/prisma.ts'

const PACKAGES = [
  '@prisma/adapter-pg@7.10.1',
  '@prisma/client@7.10.1',
  'drizzle-orm@0.45.4',
  'knex@3.3.0',
  'kysely@0.29.10',
  'pg@8.23.1',
  'postgres@4.4.0',
  'prisma@7.10.1',
  'sequelize@6.37.8',
]
const CLIENTS = [
  'pg',
  'function',
  'drizzle',
  'drizzleOnPostgresJs',
  'kysely',
  'knex',
  'prisma',
  'sequelize',
  'postgresJs',
]
const SEEN = {
  hasResult: true,
  rowCount: 1,
  ofPool: 'INVALID_ARGUMENT',
  refusesEnded: true,
  rollback: 'rolled back',
  undone: 'new',
}
const reason = whyNoPgBouncer()

test.skipIf(reason !== undefined)(
  `a workflow's requests and once take the transactions of real clients, also through PgBouncer${reason ? `: ${reason}` : ''}`,
  async () => {
    const project = await newProject({ packages: PACKAGES })
    onTestFinished(async () => await rm(project, { recursive: true, force: true }))
    await cp(new URL('fixtures/transactions.mjs', import.meta.url), join(project, 'main.mjs'))
    await generatePrismaClient(project)
    await using database = await startPostgres()
    const throughBouncer = await database.startPgBouncer()

    for (const url of [database.url, throughBouncer(await database.newDatabase())]) {
      const printed = await execute(process.execPath, ['main.mjs', url], project)
      expect(JSON.parse(printed)).toEqual({
        ...Object.fromEntries(CLIENTS.map((name) => [name, SEEN])),
        fromSql: 'started',
      })
    }
  },
  INSTALL_MS,
)
