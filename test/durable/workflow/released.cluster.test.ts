// Runs, queues and fields pass between this build and the releases. A release refuses the jobs that this build has
// queued, and their tenants, so only an empty queue goes back.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, beforeEach, describe, expect, test, type TestContext } from 'vitest'
import { pathOf } from '../../../durable/store/format.ts'
import { openStore } from '../../../durable/store/open-store.ts'
import { tenantKey } from '../../../durable/workflow/queue/placement.ts'
import { run, sleep, waitForActor } from '../../../index.ts'
import { greenroom } from '../../cli/support/greenroom.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { checkout, execute, INSTALL_MS } from '../../support/installed.ts'
import { type Postgres, startPostgres, whyNoPostgres } from '../../support/postgres.ts'
import { startProgram } from '../../support/program.ts'
import { oldestAndNewest, type Release, releasedBuild, releasedFixture, releasesSince } from '../../support/released.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import {
  expectWithinAtOnce,
  expectWorkGoesOn,
  keysOf,
  leaveOpenWork,
  patiently,
  readWitness,
  TENANTS,
} from './depot-laws.ts'
import { ballot } from './fixtures/ballot.ts'
import { book } from './fixtures/book.ts'
import {
  AT_ONCE,
  GATE_FILE,
  jobs,
  letters,
  LETTERS_PER_MINUTE,
  MESH,
  startJobs,
  startLetters,
} from './fixtures/depot.ts'
import { range, until, withoutAudits } from './support.ts'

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
beforeEach(withoutAudits)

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
        const left = await leaveOpenWork(folder.path, { hasBacklog: writer === release })
        if (writer === THIS_BUILD && signal === 'SIGKILL') await untilForgotten(store, 'tenant0')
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
      'shares its runs, and leaves its queues to this build, when %s joins %s on %s',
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
          const replicasOf = (name: string) => begun.filter(({ step }) => step === name).map(({ replica }) => replica)
          expect(new Set(replicasOf('pack'))).toEqual(new Set(['first', 'second']))
          expect(replicasOf('work').at(-1)).toBe(resident === THIS_BUILD ? 'first' : 'second')
        }, MESH)
      },
    )

    test.for([
      [THIS_BUILD, release, 'SQLite'],
      [release, THIS_BUILD, 'PostgreSQL'],
    ] as const)(
      'keeps its limits under a stream of starts when %s joins %s on %s',
      async ([newcomer, resident, database], context) => {
        const store = await newStore(database, context)
        writeFileSync(join(folder.path, GATE_FILE), '')
        await run(async () => {
          await using _first = await startReplica('first', resident, store)
          await (await waitForActor('first')).run(startLetters, keysOf('early', LETTERS_PER_MINUTE / 2))
          let goal = Infinity
          const isOver = () => beginsOf('work').length >= goal
          const streams = [streamJobs('first', isOver)]
          await using _second = await startReplica('second', newcomer, store)
          goal = beginsOf('work').length + 200
          streams.push(streamJobs('second', isOver))
          for (const name of ['second', 'first'])
            await (await waitForActor(name)).run(startLetters, keysOf(name, LETTERS_PER_MINUTE))
          const keys = (await Promise.all(streams)).flat()
          await expect.poll(() => jobs.count({ where: { status: 'done' } }), patiently).toBe(keys.length)

          expect(
            beginsOf('work')
              .map(({ key }) => key)
              .toSorted(),
          ).toEqual(keys.toSorted())
          expectWithinAtOnce(readWitness(folder.path))
          const { startedAt } = await letters.get('early0').read()
          const inOneMinute = beginsOf('letter').filter(({ at }) => at < startedAt!.getTime() + 60_000)
          expect(inOneMinute.length).toBeLessThanOrEqual(LETTERS_PER_MINUTE)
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

test(
  'a pause and --values name a replica of 0.5.0, and the commands of each release read the other',
  { timeout: INSTALL_MS },
  async (context) => {
    const store = await newStore('SQLite', context)
    const fixture = new URL('fixtures/ballot.ts', import.meta.url)
    const upgrade = expect.stringMatching(/old.*upgrade it/)
    const runs = (...args: string[]) => greenroom('runs', ...args, '--mesh', 'ballots')
    const pause = async () => {
      await using old = await startReplica('old', '0.5.0', store, fixture)
      await expect(ballot.pause()).rejects.toMatchObject({ code: 'NOT_EXPOSED', message: upgrade })
      expect(await runs('pause', 'ballot')).toMatchObject({ code: 1, stderr: upgrade })
      expect(await runs()).toMatchObject({ stdout: expect.stringMatching(/ballot .* \?$/m), stderr: upgrade })
      await ballot.get('1').start()
      expect(await runs('show', 'ballot', '1')).toMatchObject({ code: 0 })
      expect(await runs('show', 'ballot', '1', '--values')).toMatchObject({ code: 1, stderr: upgrade })
      await using _first = await startReplica('first', THIS_BUILD, store, fixture)
      expect(await runs('pause', 'ballot')).toMatchObject({ code: 1, stderr: upgrade })
      await expect(ballot.pause()).rejects.toMatchObject({ code: 'NOT_EXPOSED', message: upgrade })
      await old.stop('SIGTERM')
      await ballot.pause()
      const findings = await runCommand(await releasedBuild('0.5.0'), 'doctor', '--mesh', 'ballots', '--json')
      expect(findings).toContain("run of 'ballot'")
    }
    await run(pause, { mesh: 'ballots' })
  },
)

test(
  'a replica of 0.5.0 runs a stored start, and leaves starts with options to newer ones',
  { timeout: INSTALL_MS },
  async (context) => {
    const store = await newStore('SQLite', context)
    const fixture = new URL('fixtures/ballot.ts', import.meta.url)
    const [stored, ...called] = range(8).map((key) => ballot.get(`${key}`).with({ delayMs: 3_600_000 }))
    const vote = async () => {
      await stored!.start()
      await ballot.get('plain').start()
      await using _old = await startReplica('old', '0.5.0', store, fixture)
      // Its code uses `flow.show`, which that release lacks.
      await until(ballot.get('plain'), 'failed')
      await expect(called[0]!.start()).rejects.toThrow(/old.*upgrade/)
      await using _first = await startReplica('first', THIS_BUILD, store, fixture)
      await until(stored!, 'waiting', 60_000)
      for (const one of called) await one.start()
      for (const one of [stored!, ...called])
        expect((await until(one, 'waiting', 60_000)).waitingFor!.type).toBe('delay')
    }
    await run(vote, { mesh: 'ballots', store })
  },
)

test(
  'a fan-out that has failed in 0.5.0 goes on in this build, with its unread signal',
  { timeout: INSTALL_MS },
  async (context) => {
    const store = await newStore('PostgreSQL', context)
    const fixture = new URL('fixtures/book.ts', import.meta.url)
    const one = book.get('1')
    const repair = async () => {
      await using old = await startReplica('old', '0.5.0', store, fixture)
      await one.signal('approval', 'yes')
      await one.start()
      await until(one, 'failed')
      await expect(one.retry()).rejects.toThrow(/old.*upgrade/)
      expect((await greenroom('runs', 'retry', 'book', '1', '--mesh', 'books')).stderr).toContain('--from-start')
      await old.stop('SIGTERM')
      await using _first = await startReplica('first', THIS_BUILD, store, fixture)
      await runCommand(await releasedBuild('0.5.0'), 'runs', 'retry', 'book', '1', '--mesh', 'books')
      expect(await one.result()).toEqual(['old', 'old', 'first', 'yes'])
    }
    await run(repair, { mesh: 'books' })
  },
)

test('a start is stored when its last replica has just been killed', async (context) => {
  const store = await newStore('SQLite', context)
  const fixture = new URL('fixtures/ballot.ts', import.meta.url)
  const vote = async () => {
    await using first = await startReplica('first', THIS_BUILD, store, fixture)
    await ballot.get('1').start()
    await until(ballot.get('1'), 'waiting')
    await first.stop('SIGKILL')
    expect(await ballot.get('2').start()).toBe(true)
    await using _second = await startReplica('second', THIS_BUILD, store, fixture)
    await until(ballot.get('2'), 'waiting')
  }
  await run(vote, { mesh: 'ballots', store })
})

test(
  "after a return to 0.5.0, a busy tenant's jobs wait for this build, and other tenants go on",
  { timeout: INSTALL_MS },
  async (context) => {
    const store = await newStore('SQLite', context)
    await run(async () => {
      await using first = await startReplica('first', THIS_BUILD, store)
      await startJobs(keysOf('tenant0/early', 5))
      await expect.poll(() => beginsOf('work'), patiently).toHaveLength(AT_ONCE)
      await using _old = await startReplica('old', '0.5.0', store)
      await first.stop('SIGTERM')
      writeFileSync(join(folder.path, GATE_FILE), '')
      await startJobs(['tenant0/late', 'tenant1/late'])
      await until(jobs.get('tenant1/late'), 'done')
      expect(await jobs.get('tenant0/late').read()).toMatchObject({ status: 'queued' })
      await expect(jobs.get('tenant0/early4').read()).rejects.toMatchObject({ code: 'STATE_TOO_NEW' })
      await using _second = await startReplica('second', THIS_BUILD, store)
      await expect.poll(() => jobs.count({ where: { status: 'done' } }), patiently).toBe(7)
      expectWithinAtOnce(readWitness(folder.path))
    }, MESH)
  },
)

function beginsOf(name: string) {
  return readWitness(folder.path).filter(({ type, step }) => type === 'begin' && step === name)
}

/** Starts bursts of jobs through a replica, and returns their keys. */
async function streamJobs(replica: string, isOver: () => boolean): Promise<string[]> {
  const portal = await waitForActor(replica)
  const keys: string[] = []
  for (let round = 0; !isOver(); round++) {
    const burst = keysOf(`${TENANTS[round % TENANTS.length]}/${replica} ${round} `, 2 * AT_ONCE)
    await Promise.all(burst.map((key) => portal.run(startJobs, [key])))
    keys.push(...burst)
    await sleep(50)
  }
  return keys
}

/** Waits until this build has deleted the row of an idle tenant. A planned stop does that at once. */
async function untilForgotten(location: string, tenant: string): Promise<void> {
  await using store = await openStore(location)
  await expect.poll(() => store.list(pathOf('job', tenantKey(tenant))), patiently).toEqual([])
}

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

async function runCommand(sources: string, ...args: string[]): Promise<string> {
  return await execute(process.execPath, [join(sources, 'cli/index.ts'), ...args], folder.path)
}
