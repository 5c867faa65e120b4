// Queries and erasing with replicas in processes of their own, which differ in code and in release, and get killed.
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { readDeclaration } from '../../../durable/fields/declaration.ts'
import { wholeKind } from '../../../durable/fields/stale-rows.ts'
import type { BulkStore } from '../../../durable/store/format.ts'
import { groupMembers, run } from '../../../index.ts'
import { eventually } from '../../support/eventually.ts'
import { deadline } from '../../support/headroom.ts'
import { INSTALL_MS } from '../../support/installed.ts'
import { type Postgres, startPostgres, whyNoPostgres } from '../../support/postgres.ts'
import { type Program, startProgram } from '../../support/program.ts'
import { releasedFixture } from '../../support/released.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { newFile } from '../store/support.ts'
import { contentOf } from './erase-laws.ts'
import { bookings, type Code, MESH, setStatus } from './fixtures/hotel.ts'
import { storeAt, untilRepaired } from './query-laws.ts'
import { importStates, manyStates, noise, range } from './support.ts'

useRuntimeDir()

const FIXTURE = new URL('fixtures/hotel.ts', import.meta.url)
const STEP_MS = 30_000

type Start = (name: string, code: Code, release?: '0.4.0' | '0.5.0') => Promise<Program>

/** Runs a test as a caller, and then kills the replicas that it has started. */
async function inMesh(url: string, body: (start: Start) => Promise<void>): Promise<void> {
  const replicas: Program[] = []
  const start: Start = async (name, code, release) => {
    const file = release === undefined ? FIXTURE : await releasedFixture(FIXTURE, release)
    replicas.push(await startProgram(file, { args: [name, url, code], fromModules: release !== undefined }))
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

    test('of release 0.4.0 keep working, are named for an upgrade, and hide no write from a query', async () => {
      const url = type === 'SQLite' ? `sqlite:${newFile()}` : await server.newDatabase()
      await inMesh(url, async (start) => {
        await start('old', 'old', '0.4.0')
        await bookings.get('key 0').with({ id: 'form-1' }).run(setStatus, 'before')
        const tooOld = { code: 'NOT_EXPOSED', message: expect.stringMatching(/^old .*upgrade/) }
        await expect(bookings.count({ where: { status: 'before' } })).rejects.toMatchObject(tooOld)
        await expect(bookings.erase({ all: true })).rejects.toMatchObject(tooOld)

        const upgraded = await start('new', 'second')
        expect(await bookings.count({ where: { status: 'before' } })).toBe(1)
        for (const label of ['one', 'two']) expect(await writeAndCount(label)).toEqual(['new', 'old'])
        expect(await bookings.erase({ prefix: 'key ' })).toMatchObject({ entities: 40 })

        await kill(upgraded)
        await expect(bookings.get('key 0').with({ id: 'form-1' }).run(setStatus, 'again')).rejects.toMatchObject({
          code: 'REMOTE_ACTOR_ERROR',
        })
        expect(await Array.fromAsync(bookings.list())).toEqual([])
        expect(await bookings.get('key 1').run(setStatus, 'after')).toBe('old')
      })
    })

    test('of release 0.5.0 keep their indexes until they have gone, and come back after a rollback', async () => {
      const { url, store } = await newStore()
      const untilIndexes = async (expected: { old: number; current: number }): Promise<void> => {
        const sql = `select count(*) filter (where name !~ '_2$')::integer "old", count(*) filter (where name ~ '_2$')::integer "current"
          from pg_index, text(indexrelid::regclass) name where indisvalid and name ~ 'booking|all_kinds'`
        if (type === 'SQLite') return
        await expect.poll(() => server.sql(sql, url), { timeout: deadline(STEP_MS) }).toEqual([expected])
      }
      await inMesh(url, async (start) => {
        const old = await start('old', 'second', '0.5.0')
        await untilIndexes({ old: 2, current: 0 })
        const upgraded = await start('new', 'second')
        await untilIndexes({ old: 2, current: 2 })
        expect(await writeAndCount('both')).toEqual(['new', 'old'])

        // Only the new replica takes such a text, although the old index is still there.
        const long = noise(2_000)
        const writes = await Promise.allSettled(range(40).map((at) => bookings.get(`key ${at}`).run(setStatus, long)))
        const stored = writes.filter(({ status }) => status === 'fulfilled').length
        expect(stored).toBeGreaterThan(0)
        expect(await bookings.count({ where: { status: long } })).toBe(stored)
        await untilIndexes({ old: 2, current: 2 })

        await kill(old)
        await untilIndexes({ old: 0, current: 2 })
        await untilRepaired(store)
        expect(await bookings.count({ where: { status: long } })).toBe(stored)

        await writeAndCount('short')
        await start('back', 'second', '0.5.0')
        await kill(upgraded)
        expect(await writeAndCount('back')).toEqual(['back'])
        await untilIndexes({ old: 2, current: 2 })
      })
    })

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

test("a replica of 0.5.0 refuses 'not' and is named, and a newer one answers", { timeout: INSTALL_MS }, async () => {
  await inMesh(`sqlite:${newFile()}`, async (start) => {
    const where = { status: { not: 'paid' } }
    await start('veteran', 'first', '0.5.0')
    for (const status of ['paid', 'held']) await bookings.get(status).run(setStatus, status)
    await expect(bookings.count({ where })).rejects.toThrow(/veteran.*upgrade/)
    await start('newcomer', 'first')
    for (const _ of range(10)) expect(await bookings.count({ where })).toBe(1)
  })
})
