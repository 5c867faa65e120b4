import { inspect } from 'node:util'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { schemaOf } from '../../../durable/store/migrations.ts'
import { postgresMigrations } from '../../../durable/store/postgres/migrations.ts'
import type { PostgresSchema } from '../../../durable/store/postgres/schema.ts'
import type { StoreWrite } from '../../../durable/store/store.ts'
import { eventually } from '../../support/eventually.ts'
import { type Postgres, startPostgres, whyNoPostgres } from '../../support/postgres.ts'
import { describeBuiltInStore } from './contract.ts'
import { opened, receipt, timer, write } from './support.ts'

const reason = whyNoPostgres()
const PASSWORD = 'open-sesame'

const FILL_TABLES = `create temporary table keys as select repeat(md5(n::text), 6) as key from generate_series(1, 5000) n order by 1;
  insert into greenroom.entities select 'a/' || key, 1, 0, '' from keys;
  insert into greenroom.receipts select key, 'a/1', 2e12, '' from keys;
  insert into greenroom.timers select 'a/1', 'send:' || key, key, 1, 0, '', '' from keys`
/** Rows and pages, of tables and indexes. */
const COUNT_READS = `select sum(pg_stat_get_xact_tuples_returned(oid) + pg_stat_get_xact_blocks_fetched(oid))::integer as reads
  from pg_class where relnamespace = 'greenroom'::regnamespace`

/** Each combination of a row, a base, a change, receipts and a fired timer, on a path of its own. */
function everyWrite(): StoreWrite[] {
  const choices: Partial<StoreWrite>[][] = [
    [{ path: 'present' }, { path: 'absent' }],
    [{ base: 0 }, { base: 1 }],
    [{ rev: 0 }, { rev: 1 }, { rev: 2 }],
    [[], [receipt('new')], [receipt('new'), receipt('id')], [receipt('old')], [receipt('late', 1)]].map((receipts) => ({
      receipts,
    })),
    [{}, { fired: { name: 'send:1', id: 'stored' } }, { fired: { name: 'send:1', id: 'other' } }],
  ]
  const combined = choices.reduce((all, choice) => all.flatMap((one) => choice.map((other) => ({ ...one, ...other }))))
  return combined.map((fields, index) => {
    const path = `${fields.path}/${index} "{,}\\`
    return write(path, {
      ...fields,
      path,
      version: 3,
      deleteTimers: ['send:1'],
      setTimers: [timer(path, 'timer:next')],
    })
  })
}

/** What the store has before a write of {@link everyWrite}. */
function writeBefore(path: string): StoreWrite {
  const [receipts, setTimers] = [[receipt('old'), receipt('purged', 1)], [timer(path, 'send:1', { id: 'stored' })]]
  return write(path, { rev: path.startsWith('present') ? 1 : 0, state: new Uint8Array(1), receipts, setTimers })
}

describe.skipIf(reason !== undefined)(`PostgreSQL${reason === undefined ? '' : `: ${reason}`}`, () => {
  let server: Postgres
  beforeAll(async () => {
    server = await startPostgres({
      password: PASSWORD,
      settings: { synchronous_commit: 'off', wal_writer_delay: '10s' },
    })
  })
  afterAll(async () => await server[Symbol.asyncDispose]())

  describeBuiltInStore('PostgreSQL', async () => await server.newDatabase())

  it.each<[string, Partial<StoreWrite>, Partial<StoreWrite>]>([
    ['a write to a row that is being deleted', { base: 1, rev: 0 }, { base: 1 }],
    ['a call whose receipt is being written', { base: 1, rev: 1 }, { base: 1, receipts: [receipt('r')] }],
    ['the second creation of a row', { path: 'a/2' }, { path: 'a/2' }],
    ['a check of a row that is being written', { base: 1 }, { base: 1, rev: 1 }],
    ['the second commit of a receipt', { base: 1, rev: 1 }, { base: 1, rev: 1, receipts: [receipt('r')] }],
  ])('refuses %s', async (_, first, second) => {
    const url = await server.newDatabase()
    const store = await opened(url)
    await store.commit([write('a/1', { rev: 1 })])
    // The first commit waits here after it has changed the row.
    await using blocker = await server.connect(url)
    await blocker.query('begin; lock greenroom.receipts in share mode')
    const waiting = async (count: number): Promise<unknown> =>
      await eventually(
        'commits wait',
        async () => (await blocker.query('select from pg_locks where not granted')).rowCount === count,
      )
    const one = store.commit([write('a/1', { ...first, receipts: [receipt('r')] })])
    await waiting(1)
    const two = store.commit([write('a/1', second)])
    await waiting(2)
    await blocker.query('commit')
    expect([await one, await two]).toEqual([[first.path ?? 'a/1'], []])
  })

  it('treats a write alone as in a batch, with and without migration 3', async () => {
    const writes = everyWrite()
    const outcomes: unknown[] = []
    for (const way of ['in a batch', 'alone', 'alone in the tables of 0.3.0']) {
      const url = await server.newDatabase()
      if (way.endsWith('0.3.0')) await server.sql(`set role greenroom; ${postgresMigrations('greenroom')[0]!.sql}`, url)
      const store = await opened(url)
      await store.commit(writes.map(({ path }) => writeBefore(path)))
      await store.purge(1)
      const applied: string[] = []
      for (const batch of way === 'in a batch' ? [writes] : writes.map((one) => [one]))
        applied.push(...(await store.commit(batch)))
      expect(applied).toHaveLength(2 * 3 * 3 * 2)
      outcomes.push({ applied, entries: await Array.fromAsync(store.dump()) })
    }
    expect(outcomes.slice(1)).toEqual([outcomes[0], outcomes[0]])
  })

  it.each(['select', 'vacuum analyze'])(
    'scans nothing with plans that were made for empty tables after %s',
    async (first) => {
      const url = await server.newDatabase()
      const store = await opened(url)
      const send = timer('a/1', 'send:1')
      const page = 1_000
      const steps: [maxRows: number, step: () => Promise<unknown>][] = [
        [0, () => store.commit([write('a/1', { rev: 1, setTimers: [send] }), write('a/2', { rev: 1 })])],
        [0, () => store.commit([write('a/1', { base: 1, rev: 2, receipts: [receipt(String(Math.random()))] })])],
        [0, () => store.load([{ path: 'a/1', id: 'r', timer: send.name }])],
        [0, () => store.swapTimers!([{ from: send, to: send }], false)],
        [0, () => store.postpone(send)],
        [0, () => store.commit([write('a/1', { base: 2, rev: 3, fired: send }), write('a/2', { base: 1, rev: 0 })])],
        [0, () => store.commit([write('a/1', { base: 3, rev: 0, fired: send, deleteTimers: [send.name] })])],
        [0, () => store.failing(['a'])],
        [0, () => store.timersOf('a/2')],
        [0, () => store.purge(1)],
        [page, () => store.due(['a'], 2)],
        [page, () => store.list('a/')],
      ]
      await server.sql(first, url)
      for (const [, step] of steps) await step()
      await server.sql(FILL_TABLES, url)
      // The pool has one connection, whose counters are not reset within a transaction.
      const { pool } = schemaOf(store) as PostgresSchema
      await pool.query('begin')
      const reads = async (): Promise<number> => (await pool.query<{ reads: number }>(COUNT_READS))[0]!.reads
      for (const [maxRows, step] of steps) {
        const before = await reads()
        await step()
        expect.soft((await reads()) - before, String(step)).toBeLessThan(2 * maxRows + 100)
      }
    },
  )

  it("deletes sends without reading their key's backlog, which the statistics do not know", async () => {
    const url = await server.newDatabase()
    const store = await opened(url)
    const fill = (path: string): string =>
      `insert into greenroom.timers select ${path}, 'send:' || n, n, 1, 0, '', '' from generate_series(1, 5000) n`
    for (const sql of [fill("'b/' || n"), 'analyze', fill("'a/1'")]) await server.sql(sql, url)
    const { pool } = schemaOf(store) as PostgresSchema
    await pool.query('begin')
    const reads = async (): Promise<number> => (await pool.query<{ reads: number }>(COUNT_READS))[0]!.reads
    const before = await reads()
    expect(await store.commit([write('a/1', { deleteTimers: ['send:1', 'send:2'] })])).toEqual(['a/1'])
    expect((await reads()) - before).toBeLessThan(100)
  })

  it("purges nothing beyond the server's clock", async () => {
    const store = await opened(await server.newDatabase())
    await store.commit([write('a/1', { receipts: [receipt('old', 1), receipt('new', Date.now() + 3_600_000)] })])
    expect(await store.purge(Date.now() + 7_200_000)).toBe(1)
  })

  it.each([
    ["update greenroom.meta set id = 'other'", 'replaced by another store'],
    ['update greenroom.meta set format = 2', 'upgrade greenroom'],
  ])('neither writes nor reads after %s', async (change, message) => {
    const url = await server.newDatabase()
    const store = await opened(url)
    await server.sql(change, url)
    const failure = { isTransient: false, message: expect.stringContaining(message) as unknown }
    await expect(store.commit([write('a/1')])).rejects.toMatchObject(failure)
    await expect(store.commit([write('a/1', { receipts: [receipt('r')] })])).rejects.toMatchObject(failure)
    await expect(store.load([{ path: 'a/1' }])).rejects.toMatchObject(failure)
    expect(await server.sql('select from greenroom.entities', url)).toEqual([])
  })

  it('names the cure of a lasting error, and never the password', async () => {
    for (const [url, cure] of [
      [server.url.replace(PASSWORD, `${PASSWORD}2`), 'correct the user and password'],
      [`${server.url.replace(`:${PASSWORD}`, '')}?password=${PASSWORD}2`, 'correct the user and password'],
      [`${server.url}_missing`, 'createdb'],
      [await server.newDatabase("encoding 'LATIN1' template template0"), 'UTF8'],
    ] as const) {
      const error = await opened(url).catch((failure: unknown) => failure)
      expect(error).toMatchObject({ isTransient: false, message: expect.stringContaining(cure) as unknown })
      expect(inspect(error, { depth: null, showHidden: true })).not.toContain(PASSWORD)
    }
  })

  it.each([{ receipts: [] }, { receipts: [receipt('r')] }])(
    'keeps a write with $receipts.length receipts through a crash, although synchronous_commit is off',
    async ({ receipts }) => {
      const store = await opened(await server.newDatabase())
      await store.commit([write('a/1', { rev: 7, receipts })])
      await server.crash()
      await expect(store.list('a/')).rejects.toMatchObject({ code: 'STORE_FAILED', isTransient: true })
      await server.start()
      expect(await store.list('a/')).toMatchObject([{ rev: 7 }])
    },
  )
})
