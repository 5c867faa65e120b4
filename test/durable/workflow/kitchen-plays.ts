// The work of fixtures/kitchen.ts returns to the last release, or is shared with it. test/stored has the upgrade.
import { fileURLToPath } from 'node:url'
import pg from 'pg'
import { describe, expect, test, type TestContext, vi } from 'vitest'
import { run } from '../../../index.ts'
import { checkout, INSTALL_MS } from '../../support/installed.ts'
import { lastReleaseBuild } from '../../support/last-release.ts'
import { MESH } from './fixtures/kitchen.ts'
import { expectRequestsWait, expectWorkGoesOn, leaveOpenWork } from './kitchen-laws.ts'
import { type Build, type Builds, type Database, LAST_BUILD, THIS_BUILD } from './released-builds.ts'
import { beginsOf } from './witness-laws.ts'

const FIXTURE = new URL('fixtures/kitchen.ts', import.meta.url)

/** Only PostgreSQL has the requests of transactions, and `once`. */
export function describeKitchenOn(database: Database, builds: Builds): void {
  describe('groups, restarts, pauses, delayed starts, requests and once', { timeout: INSTALL_MS }, () => {
    testReturn(database, builds)
    testSharing(database, builds)
  })
}

/** The export is restored into its own database, where the application's rows are. */
export function describeKitchenExports(builds: Builds): void {
  test(
    'groups, restarts, pauses, delayed starts, requests and once that the last release has exported go on in this build',
    { timeout: INSTALL_MS },
    async (context) => {
      await using kitchen = await newKitchen('PostgreSQL', builds, context)
      const { store } = kitchen
      await run(async () => {
        await using first = await builds.startReplica('first', LAST_BUILD, store, FIXTURE)
        const resting = await leaveOpenWork(kitchen)
        await first.stop('SIGTERM')
        await runClient(LAST_BUILD, store, builds)
        await builds.runCommand(await lastReleaseBuild(), 'entities', 'export', 'all.jsonl', '--store', store)
        await kitchen.sql!.query('drop schema greenroom cascade')
        await builds.runCommand(checkout, 'entities', 'import', 'all.jsonl', '--store', store)
        await expectRequestsWait(kitchen)
        await using _second = await builds.startReplica('second', THIS_BUILD, store, FIXTURE)
        await expectWorkGoesOn(kitchen, resting)
      }, MESH)
    },
  )
}

function testReturn(database: Database, builds: Builds): void {
  const signal = database === 'SQLite' ? 'SIGKILL' : 'SIGTERM'
  test(`that this build has left in ${database} at ${signal} go on in the last release`, async (context) => {
    await using kitchen = await newKitchen(database, builds, context)
    const { store } = kitchen
    await run(async () => {
      await using first = await builds.startReplica('first', THIS_BUILD, store, FIXTURE)
      const resting = await leaveOpenWork(kitchen)
      await first.stop(signal)
      await runClient(THIS_BUILD, store, builds)
      await expectRequestsWait(kitchen)
      await using _second = await builds.startReplica('second', LAST_BUILD, store, FIXTURE)
      await expectWorkGoesOn(kitchen, resting)
    }, MESH)
  })
}

function testSharing(database: Database, builds: Builds): void {
  const [newcomer, resident] =
    database === 'SQLite' ? ([LAST_BUILD, THIS_BUILD] as const) : ([THIS_BUILD, LAST_BUILD] as const)
  test(`go on in both builds when ${newcomer} joins ${resident} on ${database}`, async (context) => {
    await using kitchen = await newKitchen(database, builds, context)
    const { store } = kitchen
    await run(async () => {
      await using _first = await builds.startReplica('first', resident, store, FIXTURE)
      const resting = await leaveOpenWork(kitchen)
      await using _second = await builds.startReplica('second', newcomer, store, FIXTURE)
      await runClient(LAST_BUILD, store, builds)
      await expectWorkGoesOn(kitchen, resting)
      const washers = beginsOf(kitchen.folder, 'wash').map(({ replica }) => replica)
      expect(new Set(washers)).toEqual(new Set(['first', 'second']))
    }, MESH)
  })
}

async function newKitchen(database: Database, { folder, newStore }: Builds, context: TestContext) {
  vi.stubEnv('PG_DRIVER', fileURLToPath(import.meta.resolve('pg')))
  const store = await newStore(database, context)
  const sql = database === 'PostgreSQL' ? new pg.Client(store) : undefined
  await sql?.connect()
  return {
    store,
    folder: folder.path,
    sql,
    [Symbol.asyncDispose]: async () => await sql?.end(),
  }
}

async function runClient(build: Build, store: string, { startFixture }: Builds): Promise<void> {
  await using client = await startFixture('client', build, store, FIXTURE)
  const { code } = await client.waitForExit(60_000)
  expect(code, `the client has said: ${client.stderr.join('\n')}`).toBe(0)
}
