// Starts, signals and cancels in an application's transaction, and the SQL function `start`.
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { trace } from '@opentelemetry/api'
import pg from 'pg'
import { expect, test } from 'vitest'
import { z } from 'zod'
import { addErased, erase, pathsToErase } from '../../../durable/admin/erase.ts'
import { readExport, writeExport } from '../../../cli/durable/entities/export-format.ts'
import type { BulkStore } from '../../../durable/store/format.ts'
import { openStore } from '../../../durable/store/open-store.ts'
import { entity, type Self, type SqlTransaction } from '../../../index.ts'
import { fakeClock } from '../../../testing/index.ts'
import { eventually } from '../../support/eventually.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { startTracingSdk } from '../../telemetry/support/tracing-sdk.ts'
import { DAY, declare, gate, range, serve, until } from '../workflow/support.ts'
import { connect, serveApplication, transact, usePostgres } from './support.ts'

const postgres = usePostgres()
const folder = useRuntimeDir()

function declareEcho(options: Parameters<typeof declare>[2] = {}) {
  const begun: unknown[] = []
  const job = declare(
    'job',
    async (flow, value: unknown) => {
      await flow.step('note', () => void begun.push(value))
      return value
    },
    options as object,
  )
  return { job, begun }
}

test('a run starts if and only if its request commits, at each isolation level and in any schema', async () => {
  const { job, begun } = declareEcho()
  const { act, client, requests } = await serveApplication(postgres(), [job], { schema: 'My-store' })
  const value = { text: "'\\?$1\0é", at: new Date(5), big: 2n ** 70n }
  const start = (key: string) => job.get(key).with({ transaction: client }).start(value)
  await act(async () => {
    for (const level of ['read committed', 'repeatable read', 'serializable']) {
      await client.query(`begin isolation level ${level}; savepoint one`)
      await start('undone')
      await client.query('rollback to one')
      expect(await start(level + value.text)).toBe(true)
      expect(await job.get(level + value.text).read()).toMatchObject({ status: 'new' })
      await client.query('commit')
      expect(await job.get(level + value.text).result()).toEqual(value)
    }
    await client.query('begin')
    await start('undone')
    await client.query('rollback')
    expect(await job.get('undone').read()).toMatchObject({ status: 'new' })
  })
  expect([begun.length, await requests()]).toEqual([3, 0])
})

test("a transaction's start and signal send their values as they were", async () => {
  const job = declare('job', async (flow, first: number[]) => [first, await flow.receive('next')])
  const { act, client } = await serveApplication(postgres(), [job])
  const run = job.get('1').with({ transaction: client })
  const list = [1]
  await act(async () => {
    await transact(client, async () => {
      const requests = [run.start(list), run.signal('next', list)]
      list.length = 0
      await Promise.all(requests)
    })
    expect(await job.get('1').result()).toEqual([[1], [1]])
  })
})

test('an open transaction delays no request to the same run, and is not missed when it commits last', async () => {
  const { job, begun } = declareEcho()
  const { act, client, url } = await serveApplication(postgres(), [job])
  const slow = await connect(url)
  await act(async () => {
    await slow.query('begin')
    await job.get('1').with({ transaction: slow, replace: true }).start('slow')
    await transact(client, () => job.get('1').with({ transaction: client, replace: true }).start('quick'))
  })
  await eventually('the quick one has begun', () => begun.length === 1)
  await slow.query('commit')
  await eventually('the slow one has begun', () => begun.length === 2)
  expect(begun).toEqual(['quick', 'slow'])
})

test('requests need no replica, and apply once and in order when several come', async () => {
  const job = declare('job', async (flow) => {
    const values = []
    for (const _ of range(6)) values.push(await flow.receive('next'))
    return values
  })
  const { act, client, start, requests } = await serveApplication(postgres(), [job], { count: 0 })
  const runs = range(10).map((key) => job.get(`${key}`).with({ transaction: client }))
  const cancelled = job.get('cancelled').with({ transaction: client })
  await act(async () => {
    for (const run of runs) {
      const first = () => Promise.all([run.cancel(), run.start(), ...range(5).map((at) => run.signal('next', at))])
      await transact(client, first, 'repeatable read')
      await transact(client, () => run.signal('next', 5))
    }
    await transact(client, () => Promise.all([cancelled.start(), cancelled.cancel()]))
  })
  await Promise.all(['a', 'b', 'c'].map(start))
  await eventually('all are applied', async () => (await requests()) === 0)
  for (const run of runs) expect(await act(() => run.result())).toEqual(range(6))
  await act(() => until(cancelled, 'cancelled'))
})

test('calls straight after the commit see its requests', async () => {
  const { job } = declareEcho()
  const { act, client } = await serveApplication(postgres(), [job], { count: 2 })
  const run = job.get('1')
  const replace = (value: number, delayMs = 0) =>
    transact(client, () => run.with({ transaction: client, replace: true, delayMs }).start(value))
  await act(async () => {
    for (const value of range(3)) {
      await replace(value)
      expect(await run.result()).toBe(value)
    }
    await replace(3, DAY)
    expect(await run.cancel()).toBe(true)
    await replace(4, DAY)
    expect(await run.read()).toMatchObject({ status: 'waiting' })
  })
})

const MIXES = ['tp', 'pt', 'tpt', 'ptp', 'ttpp', 'pptt']

test.for([0, 2])('of starts in a transaction and plain ones, the first counts, with %i replicas', async (count) => {
  const { job } = declareEcho()
  const { act, client, start } = await serveApplication(postgres(), [job], { count })
  await act(async () => {
    for (const mix of MIXES)
      for (const [at, how] of mix.split('').entries()) {
        const run = job.get(mix)
        const starting =
          how === 'p' ? run.start(at) : transact(client, () => run.with({ transaction: client }).start(at))
        expect(await starting).toBe(how === 't' || at === 0)
      }
  })
  await start('last')
  for (const mix of MIXES) expect([mix, await act(() => job.get(mix).result())]).toEqual([mix, 0])
})

test.for([0, 2])('of such debounces, the last counts, with %i replicas', async (count) => {
  const { job, begun } = declareEcho()
  const { act, client, start, requests } = await serveApplication(postgres(), [job], { count })
  await act(async () => {
    for (const mix of MIXES)
      for (const [at, how] of mix.split('').entries()) {
        const run = job.get(mix).with({ replace: true, delayMs: at === mix.length - 1 ? 0 : DAY })
        await (how === 'p' ? run.start(at) : transact(client, () => run.with({ transaction: client }).start(at)))
      }
  })
  await start('last')
  for (const mix of MIXES) expect([mix, await act(() => job.get(mix).result())]).toEqual([mix, mix.length - 1])
  expect([begun.length, await requests()]).toEqual([MIXES.length, 0])
})

test('without a replica, signals and cancels keep their places among plain starts', async () => {
  const job = declare('job', (flow) => flow.receive('next'))
  const { act, client, start, replicas } = await serveApplication(postgres(), [job])
  const [ended, early, late] = [job.get('ended'), job.get('early'), job.get('late')]
  await act(() => Promise.all([ended.start(), ended.signal('next', 'old'), ended.result()]))
  await replicas[0]!.leave()
  await act(async () => {
    await ended.with({ replace: true }).start()
    await transact(client, () => ended.with({ transaction: client }).signal('next', 'new'))
    await transact(client, () => early.with({ transaction: client }).cancel())
    expect([await early.start(), await early.start(), await late.start()]).toEqual([true, false, true])
    await transact(client, () => late.with({ transaction: client }).cancel())
  })
  await start('b')
  expect(await act(() => ended.result())).toBe('new')
  await act(() => Promise.all([until(early, 'waiting'), until(late, 'cancelled')]))
})

test("an entity's debounce is not undone by an older one in a transaction", async () => {
  const { job, begun } = declareEcho()
  const send = (self: Self<object>) => self.start(job.get('1').with({ replace: true }), 'new')
  const senders = entity({ url: import.meta.url }, 'sender', { send }, { initial: () => ({}) })
  const { act, client } = await serveApplication(postgres(), [job, senders])
  await act(async () => {
    await transact(client, async () => {
      await job.get('1').with({ transaction: client, replace: true }).start('old')
      await senders.get('1').run(send)
      await job.get('1').result()
    })
    expect(await job.get('1').result()).toBe('new')
  })
  expect(begun).toEqual(['new'])
})

test("an entity's start does not overtake a committed one", async () => {
  const { job, begun } = declareEcho()
  const send = (self: Self<object>) => self.start(job.get(self.key), 'second')
  const senders = entity({ url: import.meta.url }, 'sender', { send }, { initial: () => ({}) })
  const { act, client } = await serveApplication(postgres(), [job, senders], { count: 2 })
  await act(async () => {
    for (const key of 'abcde') {
      await transact(client, () => job.get(key).with({ transaction: client }).start('first'))
      await senders.get(key).run(send)
    }
  })
  await eventually('all have begun', () => begun.length === 5)
  expect(begun).not.toContain('second')
})

test('an overdue start that was cancelled without a replica never begins', async () => {
  const begun: number[] = []
  const job = declare('job', async (flow, number: number) => {
    begun.push(number)
    await flow.receive('never')
  })
  const { act, client, start } = await serveApplication(postgres(), [job], { count: 0 })
  const run = job.get('1').with({ transaction: client, delayMs: 1 })
  await act(() => transact(client, () => run.start(1).then(() => run.cancel())))
  await start('a')
  await act(() => until(run, 'cancelled'))
  expect(begun).toEqual([])
})

test('a start behind a damaged request is not overtaken by a later one', async () => {
  const { job, begun } = declareEcho({ limits: { atOnce: 1 } })
  const { client, requests } = await serveApplication(postgres(), [job])
  await client.query(`
    select greenroom.request(null, pg_current_xact_id()::text, 'job/damaged', 'x');
    select greenroom.start('job', '0', '[0]')`)
  await eventually('both are taken', async () => (await requests()) === 0)
  await client.query("select greenroom.start('job', '1', '[1]')")
  await eventually('both have begun', () => begun.length === 2)
  expect(begun).toEqual([0, 1])
})

test('requests keep their order when their sequence begins anew, as after logical replication', async () => {
  const job = declare('job', async (flow) => [await flow.receive('next'), await flow.receive('next')])
  const { act, client, start } = await serveApplication(postgres(), [job], { count: 0 })
  const run = job.get('1').with({ transaction: client })
  await act(async () => {
    await transact(client, () => Promise.all([run.start(), run.signal('next', 1)]))
    await client.query('alter sequence greenroom.request_numbers restart')
    await transact(client, () => run.signal('next', 2))
  })
  await start('a')
  expect(await act(() => run.result())).toEqual([1, 2])
})

test('a delay follows a fake clock, and a run gets its user', async () => {
  const { job } = declareEcho()
  using clock = fakeClock()
  const { act, mesh, client } = await serveApplication(postgres(), [job])
  const run = job.get('1').with({ transaction: client, delayMs: 5_000 })
  await clock.advance(10_000)
  await mesh.actAs('ada', () => transact(client, () => run.start(1)))
  expect(await act(() => run.read())).toMatchObject({ status: 'waiting', user: 'ada' })
  await clock.advance(5_000)
  expect(await act(() => run.result())).toBe(1)
})

test('a run goes on in the trace of its request', async () => {
  const { job } = declareEcho()
  const { act, client } = await serveApplication(postgres(), [job])
  using sdk = startTracingSdk()
  const run = job.get('1').with({ transaction: client })
  const { traceId } = await act(() =>
    trace.getTracer('test').startActiveSpan('route', async (span) => {
      await transact(client, () => run.start(1))
      return span.spanContext()
    }),
  )
  await act(() => run.result())
  expect((await sdk.spans(2)).find(({ name }) => name === 'step note')?.spanContext()).toMatchObject({ traceId })
})

test("an entity's start refuses a transaction, with which it could not commit", async () => {
  const { job } = declareEcho()
  const send = (self: Self<object>) => self.start(job.get('1').with({ transaction: async () => [] }), 1)
  const senders = entity({ url: import.meta.url }, 'sender', { send }, { initial: () => ({}) })
  const { act } = await serve([job, senders])
  await expect(act(() => senders.get('1').run(send))).rejects.toThrow("'transaction'")
})

test('schemas refuse a request at its call, and transform it once', async () => {
  const doubled = z.number().transform((number) => 2 * number)
  const job = declare('job', async (flow, first: number) => [first, await flow.receive('next')], {
    args: [doubled],
    signals: { next: doubled },
  })
  const { act, client } = await serveApplication(postgres(), [job])
  const run = job.get('1').with({ transaction: client })
  await act(async () => {
    await client.query('begin')
    for (const bad of [() => run.start('x' as never), () => run.signal('next', 'x'), () => run.signal('other')])
      await expect(bad()).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' })
    await run.start(1)
    await run.signal('next', 2)
    await client.query('commit')
    expect(await run.result()).toEqual([2, 4])
  })
})

test('anything but a transaction in the database of the store is refused, and nothing is written', async () => {
  const { job } = declareEcho()
  const { act, mesh, client, url, requests } = await serveApplication(postgres(), [job], { count: 0 })
  const start = (transaction: unknown, actor = { act }) =>
    actor.act(() =>
      job
        .get('1')
        .with({ transaction: transaction as SqlTransaction })
        .start(1),
    )
  await expect(start(new pg.Pool({ connectionString: url }))).rejects.toThrow('a pool')
  await expect(start(client)).rejects.toThrow("'begin'")
  await expect(start((text: string) => client.query(text))).rejects.toThrow("'begin'")
  await expect(transact(client, () => start(client), 'read committed read only')).rejects.toThrow('the primary')
  await expect(start(async () => {})).rejects.toThrow('no rows')
  await expect(start(Promise.resolve(client))).rejects.toThrow('await')
  await expect(start(client, await mesh.startActor('web', { store: 'memory:' }))).rejects.toThrow('PostgreSQL')

  const otherUrl = await postgres().newDatabase()
  const other = await connect(otherUrl)
  await expect(transact(other, () => start(other))).rejects.toMatchObject({ code: 'STORE_MISMATCH' })
  await using otherStore = (await openStore(otherUrl)) as BulkStore
  await transact(other, () => expect(start(other)).rejects.toMatchObject({ code: 'STORE_MISMATCH' }))
  expect([await requests(), await otherStore.timersOf('job/1')]).toEqual([0, []])

  await client.query('drop function greenroom.request')
  await expect(transact(client, () => start(client))).rejects.toThrow('migration 5')
})

test('a trigger starts runs in the order of its rows, beside requests that nobody can take', async () => {
  const { job, begun } = declareEcho({ limits: { atOnce: 1 } })
  const { client, requests, log } = await serveApplication(postgres(), [job], { count: 2 })
  await client.query(`
    select greenroom.start('absent', n::text) from generate_series(1, 1500) n;
    select greenroom.request(null, pg_current_xact_id()::text, 'job/damaged', 'x');
    create function start_job() returns trigger language plpgsql as $$
      begin perform greenroom.start('job', new.id::text, jsonb_build_array(new.id)); return null; end $$;
    create trigger start_job after insert on pages for each row execute function start_job();
    insert into pages select generate_series(0, 39)`)
  await eventually('all have begun', () => begun.length === 40)
  expect(begun).toEqual(range(40))
  expect(await requests()).toBe(1_500)
  expect(log.join()).toContain('"damaged"')
})

test('a refused start from SQL is a failed run until it is corrected, and a slow check delays no other', async () => {
  const held = gate()
  const { job, begun } = declareEcho({
    args: [z.number().refine(async (n) => n !== 0 || (await held.pass()) === undefined)],
  })
  const { act, client } = await serveApplication(postgres(), [job])
  const start = (...args: unknown[]) => client.query('select greenroom.start($1, $2, $3)', args)
  await start('job', 'slow', '[0]')
  await held.untilArrived()
  await start('job', '\x01é', '["x"]')
  await expect(act(() => job.get('\x01é').result())).rejects.toMatchObject({ argument: 1 })
  await start('job', 'large', '[9007199254740993]')
  await expect(act(() => job.get('large').result())).rejects.toThrow('as text')
  expect(await act(() => job.count({ where: { status: 'failed' } }))).toBe(2)
  await start('job', '\x01é', '[1]')
  await eventually('the corrected one has begun', () => begun.includes(1))
  held.open()
  expect(await act(() => job.get('slow').result())).toBe(0)

  const malformed = [
    ['a/b', '1', '[]'],
    ['job', null, '[]'],
    ['job', 'x'.repeat(1_025), '[]'],
    ['job', '1/job::a', '[]'],
    ['job', '1', '{}'],
    ['job', '1', `["${'x'.repeat(1e6)}"]`],
  ]
  for (const args of malformed) await expect(start(...args)).rejects.toMatchObject({ code: '22023' })
})

test('a role needs a right for each function, and that opens nothing else', async () => {
  const { job } = declareEcho()
  const { act, client, url } = await serveApplication(postgres(), [job])
  await postgres().sql('create user web')
  const web = await connect(url.replace('greenroom@', 'web@'))
  const expectDenied = (text: string) => expect(web.query(text)).rejects.toMatchObject({ code: '42501' })
  const request = () => act(() => transact(web, () => job.get('2').with({ transaction: web }).start(2)))
  await expect(request()).rejects.toThrow('grant usage')
  await client.query('grant usage on schema greenroom to web')
  await expectDenied("select greenroom.start('job', '1')")
  await client.query('grant execute on function greenroom.start to web')
  await web.query("select greenroom.start('job', '1', '[1]')")
  expect(await act(() => job.get('1').result())).toBe(1)

  const { rows } = await client.query<{ name: string }>(
    "select relname as name from pg_class where relnamespace = 'greenroom'::regnamespace and relkind <> 'i'",
  )
  for (const { name } of rows) await expectDenied(`select from greenroom.${name}`)
  await expectDenied("select greenroom.is_store('', 1)")
  await expectDenied(`select greenroom.apply('{job/1}', '{0}', '{1}', ${"'{}', ".repeat(8)} '[]', '')`)
  await expectDenied("select greenroom.once('', '', '', '', '', '')")
  await expect(request()).rejects.toThrow('"greenroom".request')
  await client.query('grant execute on function greenroom.request to web')
  await request()
  expect(await act(() => job.get('2').result())).toBe(2)
})

test('waiting requests are erased and exported, and SQLite refuses to import them', async () => {
  const { job, begun } = declareEcho()
  const [from, to] = [await postgres().newDatabase(), await postgres().newDatabase()]
  const { start, act } = await serve([job], { count: 0, store: to })
  await using source = (await openStore(from)) as BulkStore
  await postgres().sql("select greenroom.start('job', n::text, to_jsonb(array[n])) from generate_series(1, 2) n", from)
  const erased = await act(() => Array.fromAsync(erase(source, pathsToErase('job', { key: '1' }))))
  expect(erased.reduce(addErased).timers).toBe(1)
  const counts = () => ({ entities: 0, timers: 0, receipts: 0 })
  const lines = (await Array.fromAsync(writeExport(source.dump(), counts()))).join('\n').split('\n')
  const importInto = async (url: string) => {
    await using target = (await openStore(url)) as BulkStore
    await target.restore(readExport(Readable.from(lines), counts()))
  }
  await expect(importInto(`sqlite:${join(folder.path, 'copy.db')}`)).rejects.toThrow('job/2')
  await importInto(to)
  await start('a')
  await eventually('it has begun', () => begun.length > 0)
  expect(begun).toEqual([2])
})
