// The work of fixtures/depot.ts returns to the last release, or is shared with it. test/stored has the upgrade.
import { describe, expect, test } from 'vitest'
import { run, sleep, waitForActor } from '../../../index.ts'
import { INSTALL_MS } from '../../support/installed.ts'
import { expectWithinAtOnce, expectWorkGoesOn, keysOf, leaveOpenWork, TENANTS } from './depot-laws.ts'
import { AT_ONCE, jobs, letters, LETTERS_PER_MINUTE, MESH, startJobs, startLetters } from './fixtures/depot.ts'
import { type Builds, type Database, LAST_BUILD, THIS_BUILD } from './released-builds.ts'
import { beginsOf, openGate, patiently, readWitness } from './witness-laws.ts'

const FIXTURE = new URL('fixtures/depot.ts', import.meta.url)

/** The two databases differ in how a replica stops, and in which build comes first. */
export function describeDepotOn(database: Database, builds: Builds): void {
  describe('open runs, queued jobs and fields', { timeout: INSTALL_MS }, () => {
    testReturn(database, builds)
  })
  describe('a mixed mesh', { timeout: INSTALL_MS }, () => {
    testSharing(database, builds)
    testLimits(database, builds)
    testTurns(database, builds)
  })
}

function testReturn(database: Database, { folder, newStore, startReplica }: Builds): void {
  const signal = database === 'SQLite' ? 'SIGTERM' : 'SIGKILL'
  test(`that this build has left in ${database} at ${signal} go on in the last release`, async (context) => {
    const store = await newStore(database, context)
    await run(async () => {
      await using first = await startReplica('first', THIS_BUILD, store, FIXTURE)
      const left = await leaveOpenWork(folder.path)
      await first.stop(signal)
      await using _second = await startReplica('second', LAST_BUILD, store, FIXTURE)
      await expectWorkGoesOn(folder.path, left)
    }, MESH)
  })
}

function testSharing(database: Database, { folder, newStore, startReplica }: Builds): void {
  const [newcomer, resident] =
    database === 'SQLite' ? ([LAST_BUILD, THIS_BUILD] as const) : ([THIS_BUILD, LAST_BUILD] as const)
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
      expect(new Set(replicasOf('work'))).toEqual(new Set(['first', 'second']))
    }, MESH)
  })
}

function testLimits(database: Database, { folder, newStore, startReplica }: Builds): void {
  const [newcomer, resident] =
    database === 'SQLite' ? ([THIS_BUILD, LAST_BUILD] as const) : ([LAST_BUILD, THIS_BUILD] as const)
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
      await expectWithinLettersPerMinute(folder.path, 'early0')
    }, MESH)
  })
}

function testTurns(database: Database, { folder, newStore, startReplica }: Builds): void {
  test(`keeps its limits while the two builds take turns as the dispatcher on ${database}`, async (context) => {
    const store = await newStore(database, context)
    const turns = [
      [LAST_BUILD, 'SIGKILL'],
      [THIS_BUILD, 'SIGKILL'],
      [LAST_BUILD, 'SIGTERM'],
      [THIS_BUILD, 'SIGTERM'],
    ] as const
    const jobsOfTurn = 150
    const jobsBegunAt = (name: string) => beginsOf(folder.path, 'work').filter(({ replica }) => replica === name).length
    openGate(folder.path)
    await run(async () => {
      for (const [index, [build, signal]] of turns.entries()) {
        const name = `turn${index}`
        await using replica = await startReplica(name, build, store, FIXTURE)
        const portal = await waitForActor(name)
        await portal.run(startLetters, keysOf(`${name} `, LETTERS_PER_MINUTE / 2))
        await portal.run(startJobs, keysOf(`${TENANTS[0]}/${name} `, jobsOfTurn))
        await expect.poll(() => jobsBegunAt(name), patiently).toBeGreaterThan(2 * AT_ONCE)
        await replica.stop(signal)
      }
      await using _last = await startReplica('last', THIS_BUILD, store, FIXTURE)
      await expect.poll(() => jobs.count({ where: { status: 'done' } }), patiently).toBe(turns.length * jobsOfTurn)

      expectWithinAtOnce(readWitness(folder.path))
      await expectWithinLettersPerMinute(folder.path, 'turn0 0')
    }, MESH)
  })
}

/** Counts the letters that have begun within a minute of the first one's start. */
async function expectWithinLettersPerMinute(folder: string, firstKey: string): Promise<void> {
  const { startedAt } = await letters.get(firstKey).read()
  const inOneMinute = beginsOf(folder, 'letter').filter(({ at }) => at < startedAt!.getTime() + 60_000)
  expect(inOneMinute.length).toBeLessThanOrEqual(LETTERS_PER_MINUTE)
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
