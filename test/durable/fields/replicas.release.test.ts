// Queries and erasing with replicas in processes of their own, which differ in code, and get killed.
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { readDeclaration } from '../../../durable/fields/declaration.ts'
import { wholeKind } from '../../../durable/fields/stale-rows.ts'
import type { BulkStore } from '../../../durable/store/format.ts'
import { groupMembers, run } from '../../../index.ts'
import { eventually } from '../../support/eventually.ts'
import { INSTALL_MS } from '../../support/installed.ts'
import { type Postgres, startPostgres, whyNoPostgres } from '../../support/postgres.ts'
import { type Program, startProgram } from '../../support/program.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { newFile } from '../store/support.ts'
import { contentOf } from './erase-laws.ts'
import { bookings, type Code, MESH, setStatus } from './fixtures/hotel.ts'
import { storeAt, untilRepaired } from './query-laws.ts'
import { importStates, manyStates, range } from './support.ts'

useRuntimeDir()

const FIXTURE = new URL('fixtures/hotel.ts', import.meta.url)
const STEP_MS = 30_000

type Start = (name: string, code: Code) => Promise<Program>

/** Runs a test as a caller, and then kills the replicas that it has started. */
async function inMesh(url: string, body: (start: Start) => Promise<void>): Promise<void> {
  const replicas: Program[] = []
  const start: Start = async (name, code) => {
    replicas.push(await startProgram(FIXTURE, { args: [name, url, code] }))
    await eventually(`${name} serves`, () => groupMembers('entity:booking').some((one) => one.name === name), STEP_MS)
    return replicas.at(-1)!
  }
  const main = async (): Promise<void> => {
    try {
      await body(start)
    } finally {
      await Promise.all(replicas.map(kill))
    }
  }
  await run(main, { ...MESH, logLevel: 'error' })
}

async function kill(replica: Program): Promise<void> {
  replica.kill('SIGKILL')
  await replica.waitForExit()
}

async function currentRows(store: BulkStore): Promise<number> {
  const { declaration } = await readDeclaration(store, 'booking')
  return (await store.countByFields(wholeKind('booking', declaration!.version))).count
}

/** Changes keys, and expects each change in the next count. Returns the replicas that have written. */
async function writeAndCount(label: string): Promise<string[]> {
  const writers = new Set<string>()
  for (const at of range(40)) {
    writers.add(await bookings.get(`key ${at}`).run(setStatus, label))
    expect(await bookings.count({ where: { status: label } })).toBe(at + 1)
  }
  return [...writers].toSorted()
}

describe.skipIf(whyNoPostgres() !== undefined).each(['SQLite', 'PostgreSQL'])(
  'replicas on %s',
  { timeout: INSTALL_MS },
  (type) => {
    let server: Postgres
    beforeAll(async () => {
      server = await startPostgres({ fsync: false })
    })
    afterAll(async () => await server[Symbol.asyncDispose]())
    const newStore = storeAt(async () => (type === 'SQLite' ? `sqlite:${newFile()}` : await server.newDatabase()))

    test('with different fields answer rightly during a deploy, and after its rollback', async () => {
      const { url, store } = await newStore()
      await importStates(store, manyStates(3_000))
      await inMesh(url, async (start) => {
        await start('before', 'first')
        await expect(bookings.count({ where: { at: 7 } })).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' })
        const canary = await start('canary', 'second')
        expect(await bookings.count({ where: { at: { lt: 7 } } })).toBe(7)
        expect(await writeAndCount('both')).toEqual(['before', 'canary'])
        await untilRepaired(store)
        await kill(canary)
        expect(await bookings.count({ where: { status: 'both' } })).toBe(40)
        await untilRepaired(store)
      })
    })

    test('go on with a repair after a kill, and a query that gives up says how far it is', async () => {
      const { url, store } = await newStore()
      await importStates(store, manyStates(60_000))
      await inMesh(url, async (start) => {
        const first = await start('first', 'slow')
        await eventually('the repair has begun', async () => (await currentRows(store)) > 0, STEP_MS)
        await kill(first)
        const done = await currentRows(store)
        await start('second', 'slow')
        expect(await currentRows(store)).toBeGreaterThanOrEqual(done)
        const counting = bookings.count({ where: { status: 'unpaid' } })
        expect(await bookings.get('key 1').with({ timeoutMs: 10_000 }).run(setStatus, 'changed')).toBe('second')
        await expect(counting).rejects.toMatchObject({
          code: 'FIELDS_STALE',
          message: expect.stringMatching(/[1-9]\d* of the 60000/),
        })
      })
    })

    test('finish an erase whose replica is killed', async () => {
      const { url, store } = await newStore()
      await importStates(store, [...manyStates(40_000), ['kept', {}]])
      await inMesh(url, async (start) => {
        const first = await start('first', 'second')
        const erasing = bookings.erase({ prefix: 'key ' })
        await eventually(
          'it has begun',
          async () => (await store.countByFields(wholeKind('booking', 0))).count <= 40_000,
          STEP_MS,
        )
        await kill(first)
        expect((await store.countByFields(wholeKind('booking', 0))).count).toBeGreaterThan(1)
        await start('second', 'second')
        await erasing
        expect((await contentOf(store)).filter(({ type: entry }) => entry === 'entity')).toMatchObject([
          { path: 'booking/kept' },
        ])
      })
    })
  },
)
