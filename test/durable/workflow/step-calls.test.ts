import { afterEach, expect, test, vi } from 'vitest'
import type { BulkStore } from '../../../durable/store/format.ts'
import { entity, type EntityCallOptions, type FlowStep, type Self } from '../../../index.ts'
import { fakeClock } from '../../../testing/index.ts'
import { eventually } from '../../support/eventually.ts'
import { fillDisk, links, refuse, SWITCHED } from '../fixtures/switched-store.ts'
import { storeOf } from '../timers/support.ts'
import { DAY, declare, gate, hang, range, serve, until } from './support.ts'

const book = (self: Self<unknown[]>, line: unknown) => self.state.push(line)
const count = (self: Self<unknown[]>, _at: unknown) => self.state.length
const ledgers = entity(import.meta, 'ledger', { book, count }, { initial: (): unknown[] => [] })

afterEach(() => links.clear())

test.each(['a failure', 'a crash'])("a step's calls commit once when it runs again 20 days after %s", async (cause) => {
  using clock = fakeClock()
  const pay = async ({ attempt, id }: FlowStep) => {
    const ledger = ledgers.get('shop')
    const results = [await ledger.run(book, 5), await ledger.run(book, 5), await ledger.with({ id }).run(book, attempt)]
    if (attempt > 1) return results
    return await (cause === 'a crash' ? hang() : Promise.reject(new Error('down')))
  }
  const job = declare('job', (flow) => flow.step('pay', pay, { delayMs: 20 * DAY }))
  const { act, mesh, replicas, start, log } = await serve([job])
  const store = (await storeOf(await mesh.startActor('books', { modules: [ledgers] }))) as BulkStore
  await act(() => job.get('1').start())
  await expect.poll(() => act(() => ledgers.get('shop').read())).toEqual([5, 5, 1])
  if (cause === 'a failure') await act(() => until(job.get('1'), 'waiting'))
  await replicas[0]!.die()
  await clock.advance(20 * DAY)
  expect(await store.purge(Date.now() + 19 * DAY)).toBeGreaterThan(3)
  await start('b')
  expect(await act(() => job.get('1').result())).toEqual([1, 2, 3])
  expect(await act(() => ledgers.get('shop').read())).toEqual([5, 5, 1])
  expect((await store.timersOf('job/1')).map(({ name }) => name)).toEqual(['timer:next'])
  expect(log.join()).not.toMatch(/other arguments/)
})

test('a step with thousands of calls leaves no record of them', async () => {
  const job = declare('job', (flow) =>
    flow.step('all', async () => (await Promise.all(range(2_600).map((i) => ledgers.get(`${i}`).run(book, i)))).length),
  )
  const { act, replicas } = await serve([job, ledgers])
  const store = (await storeOf(replicas[0]!)) as BulkStore
  await act(() => job.get('1').start())
  expect(await act(() => job.get('1').result())).toBe(2_600)
  expect(await store.timersOf('job/1')).toHaveLength(1)
})

test.each<[string, number, (attempt: number) => Promise<unknown>]>([
  ['passes another value', 1, (attempt) => ledgers.get('a').run(book, new Date(attempt))],
  ['passes another value in its second call', 1, (n) => Promise.all([0, n].map((i) => ledgers.get('a').run(book, i)))],
  ['only reads with another value', 0, (attempt) => ledgers.get('a').run(count, attempt)],
  ['gets further', 0, (attempt) => Promise.all(range(attempt).map((i) => ledgers.get('a').run(book, i)))],
  ['calls in another order', 0, (n) => Promise.all([n, 3 - n].map((i) => ledgers.get('a').run(book, i)))],
])('a later attempt that %s logs %i warnings', async (_, warnings, call) => {
  const step = async ({ attempt }: FlowStep) => {
    await call(attempt)
    if (attempt === 1) throw new Error('down')
  }
  const job = declare('job', (flow) => flow.step('sell', step, { delayMs: 0 }))
  const { act, log } = await serve([job, ledgers])
  await act(() => job.get('1').start())
  await act(() => job.get('1').result())
  expect(log.filter((line) => /'sell'.*ledger#\w+ with other arguments.*earlier step/.test(line))).toHaveLength(
    warnings,
  )
})

test.each<[string, typeof fillDisk, EntityCallOptions, number]>([
  ['a call waits for a full disk', fillDisk, {}, 1],
  ['a fresh call fails on a full disk', fillDisk, { fresh: true }, 2],
  ['a call times out without its store', refuse, { timeoutMs: 500 }, 2],
])('an outage uses no attempt if %s', async (key, before, options, begins) => {
  const held = gate()
  let hasThrown = false
  const step = async () => {
    await held.pass()
    try {
      return await ledgers.get(key).with(options).run(book, 1)
    } catch {
      hasThrown = true
      throw new Error('could not book')
    }
  }
  const job = declare('job', (flow) => flow.step('book', step, { attempts: 1 }).catch(() => 'caught'))
  const { act, log } = await serve([job, ledgers], { store: SWITCHED })
  await act(() => job.get(key).start())
  await held.untilArrived()
  links.set('a', { before })
  held.open()
  await eventually('the call has met the outage', () => hasThrown || log.join().includes('waits for the store'))
  links.clear()
  expect([await act(() => job.get(key).result()), held.arrived]).toEqual([1, begins])
})

test("a step's own error uses its attempt, also during an outage", async () => {
  const step = vi.fn<() => never>(() => {
    links.set('a', { before: fillDisk })
    throw new Error('declined')
  })
  const job = declare('job', (flow) => flow.step('charge', step, { attempts: 1 }).catch(() => 'caught'))
  const { act, log } = await serve([job], { store: SWITCHED })
  await act(() => job.get('own').start())
  await eventually('the replica knows of the outage', () => log.join().includes('disk is full'))
  links.clear()
  expect([await act(() => job.get('own').result()), step.mock.calls.length]).toEqual(['caught', 1])
})

test.each([
  ['before', false],
  ['after', true],
])('calls go on when a date that was 40 days ahead is corrected %s a purge', async (_, purges) => {
  const held = gate()
  const job = declare('job', (flow) =>
    flow.step('book', () => held.pass().then(() => ledgers.get('b').run(book, 1)), { attempts: 1 }),
  )
  const realNow = Date.now
  using date = vi.spyOn(Date, 'now').mockImplementation(() => realNow() + 40 * DAY)
  const { act, replicas } = await serve([job, ledgers])
  await act(() => job.get('1').start())
  await held.untilArrived()
  if (purges) await (await storeOf(replicas[0]!)).purge(Date.now() + 60_000)
  date.mockRestore()
  held.open()
  expect(await act(() => Promise.all([ledgers.get('a').run(book, 1), job.get('1').result()]))).toEqual([1, 1])
})
