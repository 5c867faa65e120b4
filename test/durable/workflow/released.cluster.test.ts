// Runs, queues and fields pass between this build and the releases. Only public names are used, so that these tests
// outlast any change of mechanism.
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test, type TestContext } from 'vitest'
import { run, waitForActor } from '../../../index.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { checkout, execute, INSTALL_MS } from '../../support/installed.ts'
import { type Postgres, startPostgres, whyNoPostgres } from '../../support/postgres.ts'
import { startProgram } from '../../support/program.ts'
import { oldestAndNewest, type Release, releasedBuild, releasedFixture, releasesSince } from '../../support/released.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { expectWorkGoesOn, leaveOpenWork, readWitness } from './depot-laws.ts'
import { ballot } from './fixtures/ballot.ts'
import { MESH } from './fixtures/depot.ts'
import { range, until } from './support.ts'

const FIXTURE = new URL('fixtures/depot.ts', import.meta.url)
const THIS_BUILD = 'this build'

type Build = Release | typeof THIS_BUILD
type Database = 'SQLite' | 'PostgreSQL'

let postgres: Postgres | undefined
beforeAll(async () => {
  if (whyNoPostgres() === undefined) postgres = await startPostgres({ fsync: false })
})
afterAll(async () => await postgres?.[Symbol.asyncDispose]())

const folder = useRuntimeDir()
expectNothingLeft()

describe.each(releasesSince('0.5.0'))(
  'open runs, queued jobs and fields, with release %s',
  { timeout: INSTALL_MS },
  (release) => {
    test.for([
      [release, 'SQLite', 'SIGKILL', THIS_BUILD],
      [release, 'PostgreSQL', 'SIGTERM', THIS_BUILD],
      [THIS_BUILD, 'SQLite', 'SIGTERM', release],
      [THIS_BUILD, 'PostgreSQL', 'SIGKILL', release],
    ] as const)('that %s has left in %s at %s go on in %s', async ([writer, database, signal, reader], context) => {
      const store = await newStore(database, context)
      await run(async () => {
        await using first = await startReplica('first', writer, store)
        const left = await leaveOpenWork(folder.path)
        await first.stop(signal)
        await using _second = await startReplica('second', reader, store)
        await expectWorkGoesOn(folder.path, left)
      }, MESH)
    })

    test('that the release has exported go on in this build', async (context) => {
      const store = await newStore('SQLite', context)
      const imported = await newStore('PostgreSQL', context)
      await run(async () => {
        await using first = await startReplica('first', release, store)
        const left = await leaveOpenWork(folder.path)
        await first.stop('SIGTERM')
        await runCommand(await releasedBuild(release), 'entities', 'export', 'all.jsonl', '--store', store)
        await runCommand(checkout, 'entities', 'import', 'all.jsonl', '--store', imported)
        await using _second = await startReplica('second', THIS_BUILD, imported)
        await expectWorkGoesOn(folder.path, left)
      }, MESH)
    })
  },
)

describe.each(oldestAndNewest(releasesSince('0.5.0')))(
  'a mixed mesh with release %s',
  { timeout: INSTALL_MS },
  (release) => {
    test.for([
      [THIS_BUILD, release, 'PostgreSQL'],
      [release, THIS_BUILD, 'SQLite'],
    ] as const)(
      'shares its runs and queues when %s joins %s on %s',
      async ([newcomer, resident, database], context) => {
        const store = await newStore(database, context)
        await run(async () => {
          await using _first = await startReplica('first', resident, store)
          const left = await leaveOpenWork(folder.path)
          await using _second = await startReplica('second', newcomer, store)
          const before = readWitness(folder.path).length
          await expectWorkGoesOn(folder.path, left)

          const begun = readWitness(folder.path)
            .slice(before)
            .filter(({ type }) => type === 'begin')
          for (const name of ['work', 'pack']) {
            const replicas = begun.filter(({ step }) => step === name).map(({ replica }) => replica)
            expect(new Set(replicas)).toEqual(new Set(['first', 'second']))
          }
        }, MESH)
      },
    )
  },
)

test(
  'a replica of 0.5.0 leaves the runs that it would misread to newer ones',
  { timeout: INSTALL_MS },
  async (context) => {
    const store = await newStore('SQLite', context)
    const fixture = new URL('fixtures/ballot.ts', import.meta.url)
    const runs = range(12).map((key) => ballot.get(`${key}`))
    const vote = async () => {
      await using first = await startReplica('first', THIS_BUILD, store, fixture)
      for (const one of runs) await one.start().then(() => until(one, 'waiting'))
      await using _old = await startReplica('old', '0.5.0', store, fixture)
      for (const one of runs) await one.signal('no')
      for (const one of runs) expect(await one.read()).toMatchObject({ status: 'running', shown: 'open' })
      await first.stop('SIGTERM')
      await expect(runs[0]!.read()).rejects.toMatchObject({ code: 'STATE_TOO_NEW' })
      await using _second = await startReplica('second', THIS_BUILD, store, fixture)
      for (const one of runs) expect((await until(one, 'done', 60_000)).result).toBe('no')
    }
    await run(vote, { mesh: 'ballots' })
  },
)

async function newStore(database: Database, { skip }: TestContext): Promise<string> {
  if (database === 'SQLite') return `sqlite:${join(folder.path, 'depot.db')}`
  skip(postgres === undefined, whyNoPostgres())
  return await postgres!.newDatabase()
}

interface Replica extends AsyncDisposable {
  stop(signal: NodeJS.Signals): Promise<void>
}

async function startReplica(name: string, build: Build, store: string, fixture = FIXTURE): Promise<Replica> {
  const file = build === THIS_BUILD ? fixture : await releasedFixture(fixture, build)
  const program = await startProgram(file, { args: [name, store, folder.path], fromModules: build !== THIS_BUILD })
  await program.waitForLine('serving', 30_000)
  await waitForActor(name)
  const stop = async (signal: NodeJS.Signals): Promise<void> => {
    program.kill(signal)
    await program.waitForExit(30_000)
  }
  return { stop, [Symbol.asyncDispose]: async () => await stop('SIGTERM') }
}

async function runCommand(sources: string, ...args: string[]): Promise<void> {
  await execute(process.execPath, [join(sources, 'cli/index.ts'), ...args], folder.path)
}
