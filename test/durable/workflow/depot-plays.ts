// The work of fixtures/depot.ts passes between this build and the releases that have workflows.
import { describe, expect, test } from 'vitest'
import { pathOf } from '../../../durable/store/format.ts'
import { openStore } from '../../../durable/store/open-store.ts'
import { tenantKey } from '../../../durable/workflow/format/placement.ts'
import { run, sleep, waitForActor } from '../../../index.ts'
import { checkout, INSTALL_MS } from '../../support/installed.ts'
import { oldestAndNewest, type Release, releasedBuild, releasesSince } from '../../support/released.ts'
import { expectWithinAtOnce, expectWorkGoesOn, keysOf, leaveOpenWork, TENANTS } from './depot-laws.ts'
import { AT_ONCE, jobs, letters, LETTERS_PER_MINUTE, MESH, startJobs, startLetters } from './fixtures/depot.ts'
import { type Builds, type Database, THIS_BUILD } from './released-builds.ts'
import { beginsOf, openGate, patiently, readWitness } from './witness-laws.ts'

const FIXTURE = new URL('fixtures/depot.ts', import.meta.url)

/** The two databases differ in how a replica stops, and in which build comes first. */
export function describeDepotOn(database: Database, builds: Builds): void {
  const releases = releasesSince('0.5.0')
  describe.each(releases)('open runs, queued jobs and fields, with release %s', { timeout: INSTALL_MS }, (release) => {
    testHandOvers(release, database, builds)
    if (database === 'SQLite') testExport(release, builds)
  })
  describe.each(oldestAndNewest(releases))('a mixed mesh with release %s', { timeout: INSTALL_MS }, (release) => {
    testSharing(release, database, builds)
    testLimits(release, database, builds)
  })
}

function testHandOvers(release: Release, database: Database, { folder, newStore, startReplica }: Builds): void {
  test.for([
    [release, database, database === 'SQLite' ? 'SIGKILL' : 'SIGTERM', THIS_BUILD],
    [THIS_BUILD, database, database === 'SQLite' ? 'SIGTERM' : 'SIGKILL', release],
  ] as const)('that %s has left in %s at %s go on in %s', async ([writer, , signal, reader], context) => {
    const store = await newStore(database, context)
    // 0.5.0 refuses the jobs that this build has queued, and their tenants.
    const hasBacklog = reader !== '0.5.0'
    await run(async () => {
      await using first = await startReplica('first', writer, store, FIXTURE)
      const left = await leaveOpenWork(folder.path, { hasBacklog })
      if (!hasBacklog && signal === 'SIGKILL') await untilForgotten(store, 'tenant0')
      await first.stop(signal)
      await using _second = await startReplica('second', reader, store, FIXTURE)
      await expectWorkGoesOn(folder.path, left)
    }, MESH)
  })
}

function testExport(release: Release, { folder, newStore, startReplica, runCommand }: Builds): void {
  test('that the release has exported go on in this build', async (context) => {
    const store = await newStore('SQLite', context)
    const imported = await newStore('PostgreSQL', context)
    await run(async () => {
      await using first = await startReplica('first', release, store, FIXTURE)
      const left = await leaveOpenWork(folder.path)
      await first.stop('SIGTERM')
      await runCommand(await releasedBuild(release), 'entities', 'export', 'all.jsonl', '--store', store)
      await runCommand(checkout, 'entities', 'import', 'all.jsonl', '--store', imported)
      await using _second = await startReplica('second', THIS_BUILD, imported, FIXTURE)
      await expectWorkGoesOn(folder.path, left)
    }, MESH)
  })
}

function testSharing(release: Release, database: Database, { folder, newStore, startReplica }: Builds): void {
  const [newcomer, resident] =
    database === 'SQLite' ? ([release, THIS_BUILD] as const) : ([THIS_BUILD, release] as const)
  test(`shares its runs, and goes on with its queues, when ${newcomer} joins ${resident} on ${database}`, async (context) => {
    const store = await newStore(database, context)
    await run(async () => {
      await using _first = await startReplica('first', resident, store, FIXTURE)
      const left = await leaveOpenWork(folder.path)
      await using _second = await startReplica('second', newcomer, store, FIXTURE)
      const before = readWitness(folder.path).length
      await expectWorkGoesOn(folder.path, left)

      const begun = readWitness(folder.path)
        .slice(before)
        .filter(({ type }) => type === 'begin')
      const replicasOf = (name: string) => begun.filter(({ step }) => step === name).map(({ replica }) => replica)
      expect(new Set(replicasOf('pack'))).toEqual(new Set(['first', 'second']))
      // 0.5.0 leaves its queues to this build. Later releases share them.
      const ours = resident === THIS_BUILD ? 'first' : 'second'
      const workers = release === '0.5.0' ? replicasOf('work').slice(-1) : replicasOf('work')
      expect(new Set(workers)).toEqual(new Set(release === '0.5.0' ? [ours] : ['first', 'second']))
    }, MESH)
  })
}

function testLimits(release: Release, database: Database, { folder, newStore, startReplica }: Builds): void {
  const [newcomer, resident] =
    database === 'SQLite' ? ([THIS_BUILD, release] as const) : ([release, THIS_BUILD] as const)
  test(`keeps its limits under a stream of starts when ${newcomer} joins ${resident} on ${database}`, async (context) => {
    const store = await newStore(database, context)
    const begunJobs = () => beginsOf(folder.path, 'work').map(({ key }) => key)
    openGate(folder.path)
    await run(async () => {
      await using _first = await startReplica('first', resident, store, FIXTURE)
      await (await waitForActor('first')).run(startLetters, keysOf('early', LETTERS_PER_MINUTE / 2))
      let goal = Infinity
      const isOver = () => begunJobs().length >= goal
      const streams = [streamJobs('first', isOver)]
      await using _second = await startReplica('second', newcomer, store, FIXTURE)
      goal = begunJobs().length + 200
      streams.push(streamJobs('second', isOver))
      for (const name of ['second', 'first'])
        await (await waitForActor(name)).run(startLetters, keysOf(name, LETTERS_PER_MINUTE))
      const keys = (await Promise.all(streams)).flat()
      await expect.poll(() => jobs.count({ where: { status: 'done' } }), patiently).toBe(keys.length)

      expect(begunJobs().toSorted()).toEqual(keys.toSorted())
      expectWithinAtOnce(readWitness(folder.path))
      const { startedAt } = await letters.get('early0').read()
      const inOneMinute = beginsOf(folder.path, 'letter').filter(({ at }) => at < startedAt!.getTime() + 60_000)
      expect(inOneMinute.length).toBeLessThanOrEqual(LETTERS_PER_MINUTE)
    }, MESH)
  })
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
