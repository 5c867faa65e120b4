// What queries and idle workflows cost, by PostgreSQL's own counts of rows, statements and indexes.
import { hash } from 'node:crypto'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { readLayouts } from '../../../durable/fields/declaration.ts'
import { schemaOf } from '../../../durable/store/migrations.ts'
import { eventually } from '../../support/eventually.ts'
import { deadline } from '../../support/headroom.ts'
import { type Postgres, startPostgres, whyNoPostgres } from '../../support/postgres.ts'
import { opened } from '../store/support.ts'
import { declare, serve as serveWorkflows } from '../workflow/support.ts'
import { pagedKeys, untilRepaired } from './query-laws.ts'
import { declareBookings, importStates, keysOf, range, serve } from './support.ts'

async function untilIndexed(url: string) {
  await using store = await opened(url)
  for (const layout of await readLayouts(store))
    await eventually(
      'the indexes are built',
      async () => (await schemaOf(store)!.layoutScript!(layout)).length === 0,
      15_000,
    )
}

describe.skipIf(whyNoPostgres() !== undefined)('in PostgreSQL', { timeout: deadline(60_000) }, () => {
  let server: Postgres
  beforeAll(async () => {
    const settings = { shared_preload_libraries: 'pg_stat_statements', autovacuum: 'off' }
    server = await startPostgres({ fsync: false, settings })
    await server.sql('create extension pg_stat_statements')
  })
  afterAll(async () => await server[Symbol.asyncDispose]())

  const resetCounts = () => server.sql('select pg_stat_statements_reset()')
  async function sumOf(column: string, pattern: string) {
    const [row] = await server.sql(
      `select coalesce(sum(${column}), 0) n from pg_stat_statements where query ~ '${pattern}'`,
    )
    return Number(row!['n'])
  }
  /** Rows in random order cost about one block each. */
  async function blocksFor(query: () => Promise<string[]>) {
    await resetCounts()
    const keys = await query()
    return { keys, each: (await sumOf('shared_blks_hit + shared_blks_read', 'fields_version')) / keys.length }
  }

  it('a whole list does not read all matches again for each page', async () => {
    const url = await server.newDatabase()
    const store = await opened(url)
    const states = range(8_000).map((n) => {
      const key = hash('md5', String(n))
      return [key, { tenant: n % 8 === 0 ? 'rare' : 'usual', status: 'paid', at: hash('md5', key) }] as const
    })
    await importStates(store, states)
    const bookings = declareBookings({ indexes: [['tenant', 'at']] })
    const { mesh } = await serve(bookings, url)
    await untilRepaired(store)
    await untilIndexed(url)
    await server.sql('vacuum analyze', url)
    for (const [where, limit, most] of [
      [{ tenant: 'usual' }, 200, 4],
      [{ tenant: 'rare' }, 10, 25],
      [{ status: 'paid' }, 50, 2],
    ] as const) {
      const { keys, each } = await blocksFor(() => mesh.act(() => pagedKeys(bookings, { where }, limit)))
      const matches = states.filter(([, { tenant }]) => !('tenant' in where) || tenant === where.tenant)
      expect(keys).toEqual(matches.map(([key]) => key).toSorted())
      expect(each).toBeLessThan(most)
    }
  })

  it('a sorted page of several values, or of long texts, reads about as many rows as it returns', async () => {
    const url = await server.newDatabase()
    const store = await opened(url)
    const states = range(3_000).map((n) => {
      const at = hash('md5', String(n))
      return [`key ${n}`, { status: n % 3, at, tenant: at.repeat(20) }] as const
    })
    await importStates(store, states)
    const served = await serve(declareBookings({ indexes: [['status', 'at'], ['tenant']] }), url)
    await untilRepaired(store)
    await untilIndexed(url)
    await server.sql('vacuum analyze', url)
    const highest = states.toSorted(([, a], [, b]) => (a.at < b.at ? 1 : -1)).map(([key]) => key)
    for (const query of [
      { where: { status: { in: [0, 1, 2] } }, orderBy: { at: 'desc' } },
      { orderBy: { tenant: 'desc' } },
    ] as const) {
      const { keys, each } = await blocksFor(() => served.keys({ ...query, limit: 50 }))
      expect(keys).toEqual(highest.slice(0, 50))
      expect(each).toBeLessThan(8)
    }
  })

  it('workflows share their indexes and their polls, and each finds only its own runs', async () => {
    const url = await server.newDatabase()
    const jobs = range(20).map((n) => declare(`job${n}`, () => n))
    const { act } = await serveWorkflows(jobs, { store: url })
    for (const [n, key] of [
      [1, 'older'],
      [10, 'other'],
      [1, 'younger'],
    ] as const)
      await act(() => jobs[n]!.get(key).start())
    await untilIndexed(url)
    expect(await act(() => keysOf(jobs[1]!.list({ orderBy: { startedAt: 'desc' } })))).toEqual(['younger', 'older'])
    expect(await server.sql("select from pg_indexes where tablename = 'entities'", url)).toHaveLength(4)

    const readsDuringPolls = async () => {
      await resetCounts()
      await eventually('it has polled', async () => (await sumOf('calls', 'pg_current_snapshot')) > 2, 10_000)
      return await sumOf('calls', '[.]entities')
    }
    await eventually('fewer statements than workflows read rows', async () => (await readsDuringPolls()) < 10, 20_000)
  })
})
