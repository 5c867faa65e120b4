// Long: it installs the usual ORMs and SDKs.
import { globSync, readFileSync } from 'node:fs'
import { cp, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { execute, INSTALL_MS, newProject } from '../support/installed.ts'
import { startPostgres, whyNoPostgres } from '../support/postgres.ts'
import { generatePrismaClient } from './support/prisma.ts'

const PACKAGES = [
  '@aws-sdk/client-s3@3.1203.0',
  '@mikro-orm/core@7.2.16',
  '@mikro-orm/postgresql@7.2.16',
  '@octokit/rest@22.0.1',
  '@prisma/adapter-pg@7.10.1',
  '@prisma/client@7.10.1',
  'axios@1.23.0',
  'drizzle-orm@0.45.4',
  'got@16.4.0',
  'knex@3.3.0',
  'ky@2.3.0',
  'mongoose@9.15.1',
  'objection@4.4.6',
  'openai@7.83.0',
  'pg@8.23.1',
  'postgres@4.4.0',
  'prisma@7.10.1',
  'sequelize@6.37.8',
  'stripe@23.4.0',
  'superagent@10.4.2',
  'typeorm@1.1.4',
]
const FIXTURES = ['fixtures/secret-clients.mjs', 'fixtures/secret-runs.mjs']
const SECRET = 'hunter2secret'
const SEEN = {
  ...allOf('a', 'sequelize sequelizeList mongoose typeorm mikro objection knex prisma drizzle pg postgres'),
  ...allOf('a', 'axios got gotZipped superagent stripe octokit openai'),
  ...allOf('23505', 'sequelizeError typeormError mikroError objectionError drizzleError pgError postgresError'),
  ...allOf(402, 'axiosError gotError kyError superagentError stripeError awsError octokitError openaiError'),
  sequelizeInvalid: 'name',
  mongooseId: true,
  prismaError: 'P2002',
}
const reason = whyNoPostgres()

function allOf(value: unknown, names: string): object {
  return Object.fromEntries(names.split(' ').map((name) => [name, value]))
}

test.skipIf(reason !== undefined)(
  `no secret of a real client reaches the store or a page${reason ? `: ${reason}` : ''}`,
  async () => {
    const project = await newProject({ packages: PACKAGES })
    onTestFinished(async () => await rm(project, { recursive: true, force: true }))
    for (const path of FIXTURES) await cp(new URL(path, import.meta.url), join(project, path.replace('fixtures/', '')))
    await generatePrismaClient(project)
    await using database = await startPostgres({ password: SECRET })
    const args = ['secret-runs.mjs', 'sqlite:runs.db', database.url]
    const printed = await execute(process.execPath, args, project)
    const isStored = globSync(join(project, 'runs.db*')).some((path) => readFileSync(path).includes(SECRET))

    expect({ ...(JSON.parse(printed.split('\n').at(-1)!) as object), isStored }).toMatchObject({
      seen: SEEN,
      bodies: allOf(['a', 'a', 'a'], 'got superagent'),
      leaks: [],
      // Parts of these clients could be data.
      unfinished: ['typeorm', 'mikro', 'aws'].map((name) => `${name}Client INVALID_ARGUMENT`),
      // Both have an ObjectId.
      refusedForChild: ['mongoose', 'mongooseId'],
      isStored: false,
    })
  },
  2 * INSTALL_MS,
)
