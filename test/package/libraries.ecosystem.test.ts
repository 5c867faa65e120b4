// Long: it starts a program for each library and each fate of a request.
import { cp, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { readProjectFile } from '../docs/sources.ts'
import { eventually } from '../support/eventually.ts'
import { deadline } from '../support/headroom.ts'
import { checkout, execute, INSTALL_MS, newProject } from '../support/installed.ts'
import { type Postgres, startPostgres, whyNoPostgres } from '../support/postgres.ts'
import { isAlive } from '../support/process-watcher.ts'
import { type Program, startProgram } from '../support/program.ts'
import { startRedis, whyNoRedis } from '../support/redis.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { type DatabaseWitness, type HttpWitness, watchHttp, watchPostgres, watchRedis } from './support/witnesses.ts'

const PACKAGES = [
  '@trpc/server@11.37.7',
  '@types/node@26.6.13',
  '@types/pg@8.23.1',
  'axios@1.23.0',
  'bottleneck@2.19.5',
  'dataloader@2.2.3',
  'execa@10.2.1',
  'fastq@1.20.5',
  'got@16.4.0',
  'ioredis@6.2.0',
  'knex@3.3.0',
  'lru-cache@11.6.12',
  'p-queue@10.0.0',
  'pg@8.23.1',
  'rxjs@7.8.2',
  'zod@4.7.4',
]

interface Row {
  /** Its key in fixtures/libraries/rows.mjs. */
  readonly library: string
  readonly needs?: 'postgres' | 'redis'
  /** The first request waits for a query or for shared work, which its cancel does not stop. Default: for its own work. */
  readonly waitsFor?: 'query' | 'shared'
}

const ROWS: readonly Row[] = [
  { library: 'fetch' },
  { library: 'axios' },
  { library: 'got' },
  { library: 'execa' },
  { library: 'pg', needs: 'postgres', waitsFor: 'query' },
  { library: "pg's callbacks", needs: 'postgres', waitsFor: 'query' },
  { library: 'knex', needs: 'postgres', waitsFor: 'query' },
  { library: 'ioredis', needs: 'redis', waitsFor: 'query' },
  { library: "ioredis's events", needs: 'redis' },
  { library: 'DataLoader', waitsFor: 'shared' },
  { library: 'lru-cache', waitsFor: 'shared' },
  { library: 'a lazy timer' },
  { library: 'Bottleneck' },
  { library: 'fastq' },
  { library: 'p-queue' },
  { library: 'RxJS' },
  { library: "tRPC's observer" },
  { library: "tRPC's generator" },
]

/** What the caller of the first request gets. */
const OUTCOMES = { 'times out': 'DeadlineExceeded', 'is cancelled': 'cancelled', succeeds: 'done' }
type Fate = keyof typeof OUTCOMES
/** Within this time, the first request must have reached its server, and the others must have begun. */
const TIMEOUT_MS = deadline(500)
const WHY_NO = { postgres: whyNoPostgres(), redis: whyNoRedis() }

const servers = new AsyncDisposableStack()
let project: string
let postgres: Postgres
let redisPort: number

useRuntimeDir()

beforeAll(async () => {
  project = await newProject({ packages: PACKAGES })
  servers.defer(async () => await rm(project, { recursive: true, force: true }))
  await cp(new URL('fixtures/libraries', import.meta.url), project, { recursive: true })
  await writeSnippets()
  if (WHY_NO.postgres === undefined) postgres = servers.use(await startPostgres({ fsync: false }))
  if (WHY_NO.redis === undefined) redisPort = await startRedis(servers)
}, INSTALL_MS)

afterAll(async () => await servers.disposeAsync())

function snippetsOf(text: string): string[] {
  return [...text.matchAll(/^```ts\n([^]*?)^```/gm)].map(([, code]) => code!)
}

/** Writes the section's snippets as they are, beside a words.ts that reports to the test, and the guide's interceptors. */
async function writeSnippets(): Promise<void> {
  const section = readProjectFile('docs/reference/libraries.md')
  for (const code of snippetsOf(section)) await writeFile(join(project, /^\/\/ (.+)/.exec(code)![1]!), code)
  const [interceptors] = snippetsOf(readProjectFile('docs/guides/interceptors.md'))
  await writeFile(join(project, 'requests.ts'), `${interceptors}export { requests }\n`)
  await writeFile(join(project, 'words.ts'), "export * from './words.mjs'\n")
}

async function watchDatabase(stack: AsyncDisposableStack, { needs }: Row): Promise<DatabaseWitness | undefined> {
  if (needs === undefined) return undefined
  return needs === 'redis' ? watchRedis(redisPort) : await watchPostgres(stack, postgres)
}

test("the guide's snippets type-check against the real packages", async () => {
  const folder = join(project, 'typed')
  const files = ['shared.ts', 'bound.ts', 'observed.ts']
  for (const file of files) await cp(join(project, file), join(folder, file))
  const words = snippetsOf(readProjectFile('docs/guides/calls.md')).find((code) => code.startsWith('// words.ts'))!
  await writeFile(join(folder, 'words.ts'), words)
  await writeFile(
    join(folder, 'tsconfig.json'),
    JSON.stringify({ extends: join(checkout, 'tsconfig.json'), include: files }),
  )
  expect(await execute(join(checkout, 'node_modules/.bin/tsc'), ['-p', '.'], folder)).toBe('')
})

describe('while the first request times out, is cancelled or succeeds, others keep their results and identities', () => {
  for (const row of ROWS) {
    const reason = row.needs && WHY_NO[row.needs]
    test.skipIf(reason !== undefined)(`with ${row.library}${reason ? `: ${reason}` : ''}`, async () => {
      await using stack = new AsyncDisposableStack()
      const http = await watchHttp(stack)
      const database = await watchDatabase(stack, row)
      const start = async (file: string, ...args: string[]): Promise<Program> =>
        await startProgram(file, { args, cwd: project, env: { ...http.env, ...database?.env }, fromModules: true })
      const peer = await start('peer.mjs')
      for (const fate of Object.keys(OUTCOMES) as Fate[]) {
        const name = fate.replace(' ', '-')
        const app = await start('app.mjs', row.library, name)
        const trial = { row, fate, name, app, peer, http, database }
        try {
          await serveRequests(trial)
          await leave(trial)
        } catch (cause) {
          const output = [app, peer].flatMap(({ stdout, stderr }) => [...stdout, ...stderr]).join('\n')
          throw new Error(`when the first request ${fate}: ${String(cause)}\n${output}`, { cause })
        }
      }
      peer.endInput()
      expect(await peer.waitForExit()).toEqual({ code: 0, signal: null })
      expect(peer.stderr).toEqual([])
    })
  }
})

interface Trial {
  readonly row: Row
  readonly fate: Fate
  /** Of the app's actor. */
  readonly name: string
  readonly app: Program
  readonly peer: Program
  readonly http: HttpWitness
  readonly database: DatabaseWitness | undefined
}

/** Ann's request is the first. Bob's and Cy's are in flight when it meets its fate, and Dee's comes after its end. */
async function serveRequests({ row, fate, name, app, peer, http, database }: Trial): Promise<void> {
  async function send(user: string, timeoutMs?: number): Promise<void> {
    peer.type(`send ${name} ${user} ${timeoutMs ?? ''}`)
    await app.waitForLine(`${user} has begun`)
  }
  const outcomeOf = async (user: string): Promise<string> =>
    (await peer.waitForLine(`${name} ${user}: `)).slice(`${name} ${user}: `.length)

  peer.type(`connect ${name}`)
  await peer.waitForLine(`${name} is connected`, 20_000)
  await Promise.all([http.hold(), database?.hold()])
  await send('ann', fate === 'times out' ? TIMEOUT_MS : undefined)
  await send('bob')
  await send('cy')
  await eventually("Ann's work waits", async () =>
    row.waitsFor === 'query'
      ? (await database!.countOpen()) > 0
      : http.seen.some(({ owner }) => owner === (row.waitsFor ?? 'ann')),
  )
  if (fate === 'is cancelled') peer.type('cancel ann')
  if (fate !== 'succeeds') {
    await app.waitForLine('ann is cancelled')
    if (row.waitsFor === undefined) await outcomeOf('ann')
    await eventually("Ann's own work has stopped", () => !http.isOpen('ann'))
  }
  await Promise.all([http.release(), database?.release()])
  expect(await Promise.all(['ann', 'bob', 'cy'].map(outcomeOf))).toEqual([OUTCOMES[fate], 'done', 'done'])
  await send('dee')
  expect(await outcomeOf('dee')).toBe('done')

  expect(http.seen.filter(({ owner, identity }) => identity !== (owner === 'shared' ? 'none' : owner))).toEqual([])
  expect(http.seen.map(({ owner }) => owner)).toEqual(expect.arrayContaining(['bob', 'cy', 'dee']))
  await eventually('no query or transaction is open', async () => !(await database?.countOpen()))
}

/** The app's process lives until the witnesses have looked, because its exit would close what the actor has left open. */
async function leave({ fate, app, peer, http, database }: Trial): Promise<void> {
  app.type('leave')
  await app.waitForLine('the actor has left')
  await eventually('no HTTP request or producer is left', async () => (await http.countOpen()) === 0)
  await eventually('no database connection is left', async () => !(await database?.countConnections()))
  expect(http.seen.filter(({ pid }) => pid !== undefined && isAlive(Number(pid)))).toEqual([])
  app.endInput()
  expect(await app.waitForExit()).toEqual({ code: 0, signal: null })
  expect(app.stdout.filter((line) => !/has (begun|left)$/.test(line))).toEqual(
    fate === 'succeeds' ? [] : ['ann is cancelled'],
  )
  expect([...app.stderr, ...peer.stderr]).toEqual([])
}
