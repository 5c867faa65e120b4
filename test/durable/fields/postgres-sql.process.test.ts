// The indexes and views of fields in PostgreSQL, as an administrator sees them.
import { execFileSync } from 'node:child_process'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { postgresMigrations } from '../../../durable/store/postgres/migrations.ts'
import { recordedSql } from '../../../durable/store/migrations.ts'
import { indexName } from '../../../durable/store/query-sql.ts'
import { moveOnAfter } from '../../../index.ts'
import { greenroom } from '../../cli/support/greenroom.ts'
import { eventually } from '../../support/eventually.ts'
import { deadline } from '../../support/headroom.ts'
import { type Postgres, postgresProgram, startPostgres, whyNoPostgres } from '../../support/postgres.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { opened } from '../store/support.ts'
import { untilRepaired } from './query-laws.ts'
import { declareBookings, importStates, keysOf, manyStates, noise, range, serve } from './support.ts'

useRuntimeDir()

const INDEXES =
  "select indexrelid::regclass::text name, indisvalid from pg_index where indexrelid::regclass::text ~ 'booking|all_kinds' order by 1"

describe.skipIf(whyNoPostgres() !== undefined)('fields in PostgreSQL', () => {
  let server: Postgres
  beforeAll(async () => {
    server = await startPostgres({ fsync: false })
    await server.sql('create user app; create user reports')
  })
  afterAll(async () => await server[Symbol.asyncDispose]())

  const validIndexes = async (url: string) =>
    (await server.sql(INDEXES, url)).filter((index) => index['indisvalid']).length
  const untilIndexes = (url: string, count: number) =>
    eventually(`${count} indexes are valid`, async () => (await validIndexes(url)) === count, 15_000)

  it('have a typed, read-only view, which keeps its readers when a type becomes known', async () => {
    const url = await server.newDatabase()
    const fields = ({ status = '', at, key }: Record<string, unknown>) => ({
      status,
      at,
      key,
      isPaid: status === 'paid',
    })
    await using served = await serve(declareBookings({ fields }), url)
    const view = 'greenroom.booking_fields'
    await server.sql('grant usage on schema greenroom to reports', url)
    await eventually('the view exists', () => server.sql(`grant select on ${view} to reports`, url))
    await served.put('a', { status: 'paid', at: new Date('2026-05-01T10:00:00.123Z'), key: 0.1 })
    await served.put('b', { status: "it's", at: new Date(-8.64e15), key: 0.2 })
    await served.put('c', { status: 'x' })
    await using reports = await server.connect(url)
    await reports.query('set role reports')
    const rows = async (sql: string) => (await reports.query({ text: sql, rowMode: 'array' })).rows
    const sum = await eventually(
      'the column is numeric',
      () => rows(`select sum(key) from ${view} where not stale`),
      10_000,
    )
    expect(sum).toEqual([['0.3']])

    await served[Symbol.asyncDispose]()
    await greenroom('entities', 'set', 'booking', 'c', '{}', '--store', url)
    expect(await rows(`select _key, stale, status, at, "isPaid" from ${view} order by 1`)).toEqual([
      ['a', false, 'paid', new Date('2026-05-01T10:00:00.123Z'), true],
      ['b', false, "it's", -Infinity, false],
      ['c', true, null, null, null],
    ])
    await expect(server.sql(`delete from ${view}`, url)).rejects.toMatchObject({ code: '55000' })
  })

  it(
    'give a column its type back when the odd value is gone, whichever replica has seen that',
    async () => {
      const url = await server.newDatabase()
      const { put } = await serve(declareBookings(), url, 2)
      const type = 'select pg_typeof(at)::text "type" from greenroom.booking_fields limit 1'
      const untilType = (wanted: string) =>
        eventually(`the column is ${wanted}`, async () => (await server.sql(type, url))[0]!['type'] === wanted, 30_000)
      const putAll = (at: unknown) => Promise.all(range(10).map((key) => put(`key ${key}`, { at })))
      await put('number', { at: 1 })
      await putAll('soon')
      await untilType('text')
      await putAll(2)
      await untilType('numeric')
      await put('key 1', { at: 'again' })
      await untilType('text')
    },
    deadline(60_000),
  )

  it("get an index despite the role's timeouts, and name the transaction that it waits for", async () => {
    const url = await server.newDatabase()
    await opened(url)
    const role = `role greenroom in database ${new URL(url).pathname.slice(1)}`
    await server.sql(`alter ${role} set statement_timeout = 1500; alter ${role} set lock_timeout = 1000`)
    await using blocker = await server.connect(url)
    await blocker.query("set application_name = 'report'")
    await blocker.query('begin isolation level repeatable read')
    const { rows } = await blocker.query('select pg_backend_pid() pid')
    const { warnings, log } = await serve(declareBookings({ indexes: [['status']] }), url)
    expect(await eventually('the vitals warn', warnings, 15_000)).toMatch(
      new RegExp(`process ${rows[0].pid},.*"report"`),
    )
    await blocker.query('commit')
    await untilIndexes(url, 2)
    await eventually('the warning ends', async () => (await warnings()) === '')
    expect(log.join()).not.toContain('indexes')
  })

  it('get an index while calls go on, also after an interrupted build, and queries then read only its rows', async () => {
    const url = await server.newDatabase()
    const store = await opened(url)
    await importStates(store, manyStates(5_000))
    const bookings = declareBookings({ indexes: [['status'], ['status', 'at']] })
    // A build waits for every older transaction.
    await using blocker = await server.connect(url)
    await blocker.query('begin isolation level repeatable read; select from greenroom.meta')
    await using first = await serve(bookings, url)
    await eventually('a build has begun', async () => (await server.sql(INDEXES, url)).length > 0)
    await first.put('key 0', { status: 'paid' })
    expect([await first.count({ status: 'unpaid' }), await validIndexes(url)]).toEqual([499, 0])
    await first[Symbol.asyncDispose]()
    await blocker.query('commit')

    await using second = await serve(bookings, url)
    await untilIndexes(url, 3)
    await untilRepaired(store)
    await server.sql('vacuum analyze', url)
    expect(await second.keys({ where: { status: 'paid' }, orderBy: { at: 'desc' }, limit: 2 })).toEqual([
      'key 4999',
      'key 4998',
    ])
    await second[Symbol.asyncDispose]()
    const reads =
      "select idx_tup_read::integer n from pg_stat_user_indexes where indexrelname like 'booking_status%' order by indexrelname like '%status_at%'"
    // One more row shows that none ties with the last.
    await expect.poll(() => server.sql(reads, url)).toEqual([{ n: 0 }, { n: 3 }])
  })

  it('work for a role that may create nothing, once an administrator has run the printed SQL', async () => {
    const url = (await server.newDatabase()).replace('greenroom@', 'app@')
    const released = recordedSql(postgresMigrations('greenroom').slice(0, 3), 'greenroom.meta')
    await server.sql(
      `${released}; grant usage on schema greenroom to app; grant all on all tables in schema greenroom to app`,
      url,
    )
    const applyPrintedSql = async (): Promise<void> => {
      const { stdout } = await greenroom('entities', 'migrate', '--sql', '--store', url)
      execFileSync(postgresProgram('psql'), ['--set', 'ON_ERROR_STOP=1', url.replace('app@', 'postgres@')], {
        input: stdout,
        stdio: 'pipe',
      })
    }
    await using first = await serve(declareBookings({ indexes: [['status']] }), url)
    await Promise.all(['a', 'b'].map(async (key) => await first.put(key, { status: 'paid' })))
    await expect(first.count({ status: 'paid' })).rejects.toThrow('entities migrate')
    await applyPrintedSql()
    expect([await first.count({ status: 'paid' }), await validIndexes(url)]).toEqual([2, 2])
    await first[Symbol.asyncDispose]()

    const second = await serve(declareBookings({ indexes: [['at']] }), url)
    await eventually('it warns of the index', async () => (await second.warnings()).includes('migrate --sql'))
    expect(await second.count({ at: null })).toBe(2)
    await applyPrintedSql()
    await eventually('the warning ends', async () => (await second.warnings()) === '', 15_000)
    expect((await server.sql(INDEXES, url)).map(({ name }) => name).join()).not.toContain('status')
    expect(await greenroom('entities', 'migrate', '--sql', '--store', url)).toMatchObject({ code: 0, stdout: '' })
  })

  describe('with an index of whole texts, as release 0.5.0 has left it', () => {
    const name = indexName('booking', ['status'])
    const bookings = () => declareBookings({ indexes: [['status']] })
    const hasIndex = async (url: string) => JSON.stringify(await server.sql(INDEXES, url)).includes(`${name}"`)
    async function newStore(): Promise<string> {
      const url = await server.newDatabase()
      await importStates(await opened(url), manyStates(100))
      await server.sql(
        `create index ${name} on greenroom.entities (((fields ->> 'status') collate "C"), (path || ''))
          where split_part(path, '/', 1) = 'booking'`,
        url,
      )
      return url
    }

    it('get new indexes from the first replica, and then index a long text', async () => {
      const url = await newStore()
      const served = await serve(bookings(), url)
      await eventually('it is replaced', async () => !(await hasIndex(url)) && (await validIndexes(url)) === 2, 15_000)
      const status = noise(2_000)
      await served.put('long', { status })
      const stale = "select from greenroom.entities where path = 'booking/long' and fields is null"
      expect([await served.count({ status }), await server.sql(stale, url)]).toEqual([1, []])
    })

    it('fail no call under a role that may not drop it, and the command drops it first', async () => {
      const owners = await newStore()
      const url = owners.replace('greenroom@', 'app@')
      await server.sql(
        `grant usage on schema greenroom to app; grant all on all tables in schema greenroom to app;
        grant all on all functions in schema greenroom to app`,
        url,
      )
      const served = await serve(bookings(), url)
      await untilRepaired(await opened(owners))
      const status = noise(2_000)
      await Promise.all(range(20).map((n) => served.put(`new ${n}`, { status: n === 7 ? status : 'short' })))
      const counts = async () =>
        await Promise.all([status, 'short', 'unpaid'].map((one) => served.count({ status: one })))
      expect(await counts()).toEqual([1, 19, 10])
      const stale = "select path from greenroom.entities where starts_with(path, 'booking/') and fields is null"
      expect(await server.sql(stale, url)).toEqual([{ path: 'booking/new 7' }])
      await eventually('it names the cure', async () => (await served.warnings()).includes('entities migrate'))

      const { stdout } = await greenroom('entities', 'migrate', '--sql', '--store', url)
      expect(stdout.match(/^(drop|create) index/gm)).toEqual(['drop index', 'create index', 'create index'])
      expect(await greenroom('entities', 'migrate', '--store', owners)).toMatchObject({ code: 0 })
      expect([await hasIndex(url), await validIndexes(url)]).toEqual([false, 2])
      await untilRepaired(await opened(owners))
      expect(await counts()).toEqual([1, 19, 10])
    })
  })

  it('let calls commit while queries are stuck, and a cancel end those', async () => {
    const url = await server.newDatabase()
    const bookings = declareBookings()
    const { mesh, put, count } = await serve(bookings, url)
    await untilIndexes(url, 1)
    // Only queries call this function with a lock in their way.
    await server.sql(
      `create or replace function greenroom.is_store(store text, known integer) returns boolean language plpgsql as $$ begin
        if current_query() like '%row_number%' then perform pg_advisory_xact_lock_shared(1); end if; return true; end $$`,
      url,
    )
    await using blocker = await server.connect(url)
    await blocker.query('select pg_advisory_lock(1)')
    const stuck = range(10).map(() =>
      mesh.act(() => moveOnAfter(1_500, () => keysOf(bookings.list({ where: { at: 1 } })))),
    )
    const waiting = "select from pg_locks where locktype = 'advisory' and not granted"
    await eventually('the queries wait', async () => (await server.sql(waiting, url)).length === 4)
    await put('a', { at: 1 })
    expect(await server.sql(waiting, url)).toHaveLength(4)
    await Promise.all(stuck)
    await blocker.query('select pg_advisory_unlock(1)')
    expect(await count({ at: 1 })).toBe(1)
  })
})
