// Projects as the frameworks' generators write them. None of them knows greenroom.
import { mkdtemp, realpath, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { onTestFinished } from 'vitest'
import { cachedFolder, execute } from '../../support/installed.ts'
import { writeFiles } from './workspace.ts'

/** Makes and installs a project in the folder `app`. */
export interface Recipe {
  /** Written into `app` first. */
  readonly files?: Readonly<Record<string, string>>
  readonly commands: readonly string[]
}

export const NO_TELEMETRY = { NEXT_TELEMETRY_DISABLED: '1' }

/** npm installs nothing that was published later, which stands in for a lockfile. Move it on with any pinned version. */
export const PUBLISHED_BEFORE = '2027-01-08'

const INSTALL = ['cd app', 'npm install']
const PNPM = 'npx pnpm@12.31.0'

/** Drizzle has no generator for projects. This one needs tsx for its path alias and its enum. */
const NOTES = {
  'package.json': JSON.stringify({
    name: 'app',
    type: 'module',
    scripts: {
      migrate: 'tsx src/db/migrate.ts',
      start: 'pnpm run migrate && cross-env NODE_ENV=production tsx src/server.ts',
    },
    dependencies: { '@libsql/client': '0.18.0', 'drizzle-orm': '0.45.4' },
    devDependencies: { 'cross-env': '10.1.0', 'drizzle-kit': '0.31.11', tsx: '4.23.18' },
  }),
  'tsconfig.json': JSON.stringify({ compilerOptions: { paths: { '@/*': ['./src/*'] } } }),
  'pnpm-workspace.yaml': 'allowBuilds:\n  esbuild: true\n',
  'src/db/schema.ts': `import { integer, sqliteTable, text } from 'drizzle-orm/sqlite-core'

export enum Status { Open = 'open', Done = 'done' }
export const notes = sqliteTable('notes', { id: integer().primaryKey(), status: text().notNull() })
`,
  'src/db/index.ts': `import { mkdirSync } from 'node:fs'
import { drizzle } from 'drizzle-orm/libsql'

mkdirSync('data', { recursive: true })
export const db = drizzle('file:data/notes.db')
await db.run('pragma busy_timeout = 5000')
`,
  'src/db/migrate.ts': `import { migrate } from 'drizzle-orm/libsql/migrator'
import { db } from '@/db'

await migrate(db, { migrationsFolder: 'drizzle' })
`,
  'src/server.ts': `import { createServer } from 'node:http'
import { db } from '@/db'
import { notes, Status } from '@/db/schema'

await db.insert(notes).values({ id: 1, status: Status.Open }).onConflictDoNothing()
createServer(async (request, response) => {
  response.end('Notes: ' + JSON.stringify(await db.select().from(notes)))
}).listen(process.env.PORT)
`,
}

export const RECIPES = {
  express: { commands: ['npx express-generator@4.16.1 --view=pug --git app', ...INSTALL] },
  // The template of 8.0.2 does not compile: TypeScript 6 needs a `rootDir`.
  fastifyTs: { commands: ['npx fastify-cli@8.0.0 generate app --lang=ts', ...INSTALL] },
  nest: { commands: ['npx @nestjs/cli@12.0.15 new app --package-manager npm --skip-install --no-observe', ...INSTALL] },
  // The other templates download fonts in their build.
  next: { commands: ['npx create-next-app@16.4.3 app --yes --empty --ts --app --no-tailwind --use-npm'] },
  drizzle: {
    files: NOTES,
    commands: [
      'cd app',
      `${PNPM} install`,
      `${PNPM} exec drizzle-kit generate --dialect sqlite --schema src/db/schema.ts`,
    ],
  },
} satisfies Record<string, Recipe>

/** Returns a folder whose `app` is the test's own copy of the project. It is removed after the test. */
export async function generateProject(recipe: Recipe): Promise<string> {
  const cached = await cachedFolder(JSON.stringify([recipe, PUBLISHED_BEFORE]), async (folder) => {
    await writeFiles(join(folder, 'app'), recipe.files ?? {})
    const env = {
      ...NO_TELEMETRY,
      CI: '1',
      npm_config_yes: 'true',
      npm_config_audit: 'false',
      npm_config_before: PUBLISHED_BEFORE,
    }
    await execute('sh', ['-c', ['exec </dev/null', ...recipe.commands].join(' && ')], folder, { env })
  })
  const workspace = await realpath(await mkdtemp(join(tmpdir(), 'greenroom-generated-')))
  onTestFinished(() => rm(workspace, { recursive: true, force: true }))
  await execute('cp', ['-a', 'app', workspace], cached)
  return workspace
}
