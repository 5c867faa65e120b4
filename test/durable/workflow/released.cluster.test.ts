// Runs, queues and fields pass between this build and the releases. 0.5.0 refuses what it would misread, including the
// jobs that this build has queued and their tenants, so only an empty queue goes back to it.
import { beforeEach, expect, test } from 'vitest'
import { run } from '../../../index.ts'
import { greenroom } from '../../cli/support/greenroom.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { INSTALL_MS } from '../../support/installed.ts'
import { releasedBuild } from '../../support/released.ts'
import { expectWithinAtOnce, keysOf } from './depot-laws.ts'
import { describeDepotOn } from './depot-plays.ts'
import { ballot } from './fixtures/ballot.ts'
import { book } from './fixtures/book.ts'
import { AT_ONCE, jobs, MESH, startJobs } from './fixtures/depot.ts'
import { waves } from './fixtures/waves.ts'
import { describeKitchenOn } from './kitchen-plays.ts'
import { THIS_BUILD, useBuilds } from './released-builds.ts'
import { range, until, withoutAudits } from './support.ts'
import { beginsOf, openGate, patiently, readWitness } from './witness-laws.ts'

const builds = useBuilds()
const { folder, newStore, startReplica, runCommand } = builds
expectNothingLeft()
beforeEach(withoutAudits)

// released.release.test.ts plays these on SQLite.
describeDepotOn('PostgreSQL', builds)
describeKitchenOn('PostgreSQL', builds)

test.for([
  ['0.6.0', 'outer=outer,inner=inner,inner=inner,outer=outer', 'slow,quick', 'slow,quick,quick,slow'],
  ['0.7.0', 'inner=inner,outer=outer,inner=inner,outer=outer', 'quick,quick', 'slow,quick,quick,slow'],
] as const)(
  'waves replay as %s has stored them, and that release leaves those in a newer order to this build',
  { timeout: INSTALL_MS },
  async ([release, ...results], context) => {
    const store = await newStore('SQLite', context)
    const fixture = new URL('fixtures/waves.ts', import.meta.url)
    const plots = ['failure', 'shield', 'shields', 'race', 'all'] as const
    // Later releases refuse to pass an instance with its own `toString` to a child.
    const amounts = release === '0.6.0' ? (['amount'] as const) : []
    const untilAsking = (key: string) =>
      expect
        .poll(() => waves.get(key).read(), patiently)
        .toMatchObject({ status: 'waiting', waitingFor: { name: 'again' } })
    const handOver = async () => {
      await using old = await startReplica('old', release, store, fixture)
      for (const plot of [...plots, ...amounts])
        await waves
          .get(plot)
          .start(plot)
          .then(() => untilAsking(plot))
      await old.stop('SIGTERM')

      await using first = await startReplica('first', THIS_BUILD, store, fixture)
      for (const key of amounts) {
        await waves.get(key).signal('again', false)
        expect((await until(waves.get(key), 'done')).result).toEqual([5])
      }
      for (const plot of plots)
        await waves
          .get(plot)
          .signal('again', true)
          .then(() => untilAsking(plot))
      await first.stop('SIGTERM')

      await using _back = await startReplica('back', release, store, fixture)
      for (const plot of plots) await waves.get(plot).signal('again', false)
      for (const plot of plots) expect((await until(waves.get(plot), 'stuck')).problem).toMatch(/0\.8\.0.*upgrade/)

      await using _second = await startReplica('second', THIS_BUILD, store, fixture)
      const ends = await Promise.all(plots.map((plot) => until(waves.get(plot), 'done', 60_000)))
      expect(ends.map(({ result }) => String(result))).toEqual(['fallback,b,fallback,b', 'a,b,c,a,b,c', ...results])
    }
    await run(handOver, { mesh: 'waves' })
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

test(
  'a replica of 0.6.0 is named for the options that it lacks, and reads a retry of this build',
  { timeout: INSTALL_MS },
  async (context) => {
    const store = await newStore('SQLite', context)
    const fixture = new URL('fixtures/book.ts', import.meta.url)
    const one = book.get('1')
    const repair = async () => {
      await using old = await startReplica('old', '0.6.0', store, fixture)
      await one.start()
      await until(one, 'failed')
      await expect(one.retry({ restartChildren: true })).rejects.toThrow(/old.*upgrade/)
      expect((await greenroom('runs', 'retry', 'book', '1', '--dry-run', '--mesh', 'books')).stderr).toMatch(
        /old.*upgrade/,
      )
      await one.retry()
      await until(one, 'failed')
      await old.stop('SIGTERM')
      await using first = await startReplica('first', THIS_BUILD, store, fixture)
      await one.retry()
      await expect.poll(() => one.read(), patiently).toMatchObject({ waitingFor: { name: 'approval' } })
      expect(await runCommand(await releasedBuild('0.6.0'), 'runs', 'show', 'book', '1', '--mesh', 'books')).toContain(
        'retried',
      )
      await first.stop('SIGTERM')
      await using _again = await startReplica('again', '0.6.0', store, fixture)
      await one.signal('approval', 'yes')
      expect(await one.result()).toEqual(['old', 'old', 'first', 'yes'])
    }
    await run(repair, { mesh: 'books' })
  },
)

test.for(['0.5.0', '0.6.0'] as const)(
  'startMany works with a replica of %s',
  { timeout: INSTALL_MS },
  async (release, context) => {
    const store = await newStore('SQLite', context)
    const fixture = new URL('fixtures/ballot.ts', import.meta.url)
    const keys = (count: number) => range(count).map((key) => [`${key}`] as const)
    const delayed = ballot.with({ delayMs: 3_600_000 })
    const vote = async () => {
      await using _old = await startReplica('old', release, store, fixture)
      expect(await ballot.startMany(keys(2))).toEqual([true, true])
      const outcome = await delayed.startMany([['late']]).catch(String)
      expect(String(outcome)).toMatch(release === '0.5.0' ? /old.*upgrade/ : /^true$/)
      await using _first = await startReplica('first', THIS_BUILD, store, fixture)
      expect(await ballot.startMany(keys(20))).toEqual(range(20).map((key) => key >= 2))
      expect(await delayed.startMany(keys(40))).toEqual(range(40).map((key) => key >= 20))
    }
    await run(vote, { mesh: 'ballots' })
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
    const fixture = new URL('fixtures/depot.ts', import.meta.url)
    await run(async () => {
      await using first = await startReplica('first', THIS_BUILD, store, fixture)
      await startJobs(keysOf('tenant0/early', 5))
      await expect.poll(() => beginsOf(folder.path, 'work'), patiently).toHaveLength(AT_ONCE)
      await using _old = await startReplica('old', '0.5.0', store, fixture)
      await first.stop('SIGTERM')
      openGate(folder.path)
      await startJobs(['tenant0/late', 'tenant1/late'])
      await until(jobs.get('tenant1/late'), 'done')
      expect(await jobs.get('tenant0/late').read()).toMatchObject({ status: 'queued' })
      await expect(jobs.get('tenant0/early4').read()).rejects.toMatchObject({ code: 'STATE_TOO_NEW' })
      await using _second = await startReplica('second', THIS_BUILD, store, fixture)
      await expect.poll(() => jobs.count({ where: { status: 'done' } }), patiently).toBe(7)
      expectWithinAtOnce(readWitness(folder.path))
    }, MESH)
  },
)
