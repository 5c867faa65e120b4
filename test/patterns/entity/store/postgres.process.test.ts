import { inspect } from 'node:util'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import type { StoreWrite } from '../../../../patterns/entity/store/store.ts'
import { eventually } from '../../../support/eventually.ts'
import { type Postgres, startPostgres, whyNoPostgres } from '../../../support/postgres.ts'
import { storeContract } from './contract.ts'
import { opened, receipt, write } from './support.ts'

const reason = whyNoPostgres()
const PASSWORD = 'open-sesame'

describe.skipIf(reason !== undefined)(`PostgreSQL${reason === undefined ? '' : `: ${reason}`}`, () => {
  let server: Postgres
  beforeAll(async () => {
    server = await startPostgres({
      password: PASSWORD,
      settings: { synchronous_commit: 'off', wal_writer_delay: '10s' },
    })
  })
  afterAll(async () => await server[Symbol.asyncDispose]())

  storeContract('PostgreSQL', async () => await server.newDatabase())

  it.each<[string, Partial<StoreWrite>, Partial<StoreWrite>]>([
    ['a write to a row that is being deleted', { base: 1, rev: 0 }, { base: 1 }],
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

  it('keeps an acknowledged write through a crash, although synchronous_commit is off', async () => {
    const store = await opened(server.url)
    await store.commit([write('a/1', { rev: 7 })])
    await server.crash()
    await expect(store.list('a/')).rejects.toMatchObject({ code: 'STORE_FAILED', isTransient: true })
    await server.start()
    expect(await store.list('a/')).toMatchObject([{ rev: 7 }])
  })
})
