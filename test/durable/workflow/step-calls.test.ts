import { setTimeout as delay } from 'node:timers/promises'
import { afterEach, expect, test, vi } from 'vitest'
import type { BulkStore } from '../../../durable/store/format.ts'
import { entity, type EntityCallOptions, type EntityKind, type FlowStep, type Self } from '../../../index.ts'
import { fakeClock } from '../../../testing/index.ts'
import { eventually } from '../../support/eventually.ts'
import { fillDisk, links, refuse, SWITCHED } from '../fixtures/switched-store.ts'
import { storeOf } from '../timers/support.ts'
import { DAY, declare, gate, hang, range, serve, until } from './support.ts'

const book = (self: Self<unknown[]>, line: unknown) => self.state.push(line)
const count = (self: Self<unknown[]>, _at: unknown) => self.state.length
async function forward(_self: Self<unknown[]>): Promise<never> {
  await ledgers.get('a').run(book, Math.random())
  throw new Error('down')
}
const ledgers: EntityKind<unknown[]> = entity(
  import.meta,
  'ledger',
  { book, count, forward },
  { initial: (): unknown[] => [] },
)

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

/** Starts a run whose step makes calls, and fails in its first attempt. */
async function startRetried(call: (attempt: number) => Promise<unknown>, count = 1) {
  const caught: unknown[] = []
  const step = async ({ attempt }: FlowStep) => {
    await call(attempt).catch((error: unknown) => attempt > 1 && caught.push(error))
    if (attempt === 1) throw new Error('down')
  }
  const job = declare('job', (flow) => flow.step('sell', step, { delayMs: 0 }).catch((error) => caught.push(error)))
  const { act } = await serve([job, child, ledgers], { count })
  await act(() => job.get('1').start())
  return { act, run: job.get('1'), caught, lines: () => act(() => ledgers.get('a').read()) }
}

const child = declare('child', (_flow, _at: number) => {})
const bookIn = (line: unknown, options: EntityCallOptions = {}) => ledgers.get('a').with(options).run(book, line)
const bookEach = (lines: unknown[]) => Array.fromAsync(lines, (line) => delay(20).then(() => bookIn(line)))

test.each<[string, number, (attempt: number) => Promise<unknown>]>([
  ['another value', 1, (attempt) => bookIn(new Date(attempt))],
  ['another value in its second call', 2, (attempt) => Promise.all([0, attempt].map((line) => bookIn(line)))],
  ['another value in another order', 2, (attempt) => bookEach(attempt === 1 ? [1, 'same'] : ['same', 2])],
  ['another value through a nested call', 1, () => ledgers.get('b').run(forward)],
])('a later attempt that passes %s makes the run stuck, and runs no catch', async (_, commits, call) => {
  const { act, run, caught, lines } = await startRetried(call)
  const { problem } = await act(() => until(run, 'stuck'))
  expect(problem).toMatch(/'sell' \(step-calls\.test.*ledger#book with other arguments.*\{ id \}.*fresh: true/)
  expect([(await lines()).length, caught]).toEqual([commits, []])
})

test('a changed call stays refused at each replica, and goes on once the step repeats its arguments', async () => {
  let isFixed = false
  const { act, run, lines } = await startRetried((attempt) => bookIn(isFixed ? 1 : attempt), 2)
  await act(() => until(run, 'stuck'))
  isFixed = true
  await act(() => run.retry())
  await act(() => run.result())
  expect(await lines()).toEqual([1])
})

test.each<[string, unknown[], (attempt: number) => Promise<unknown>]>([
  ['has fresh', [1, 2], (attempt) => bookIn(attempt, { fresh: true })],
  ['has the same id', [1], (attempt) => bookIn(attempt, { id: 'one' })],
  ['has another id', [1, 2], (attempt) => bookIn(attempt, { id: `${attempt}` })],
  ['leaves out a call with an id', [1, 2], (attempt) => bookIn(attempt, attempt === 1 ? { id: 'one' } : {})],
  ['only reads with another value', [], (attempt) => ledgers.get('a').run(count, attempt)],
  ['starts a run with another value', [], (attempt) => child.get('1').start(attempt)],
  ['gets further', [0, 1], (attempt) => bookEach(range(attempt))],
  ['calls in another order', [1, 2], (attempt) => bookEach([attempt, 3 - attempt])],
  [
    'makes a new call before it repeats the others',
    [1, 2, 3],
    (attempt) => Promise.all([attempt > 1 && bookIn(3), bookEach(attempt > 1 ? [2, 1] : [1, 2])]),
  ],
])('a later attempt that %s goes on', async (_, booked, call) => {
  const { act, run, caught, lines } = await startRetried(call)
  await act(() => run.result())
  expect([await lines(), caught]).toEqual([booked, []])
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

test.each([
  ['a short timeout', 1_900, () => new Promise(() => {})],
  ['a failure beside it', undefined, () => delay(300).then(() => Promise.reject(new Error('beside')))],
])('a changed call makes the run stuck despite %s', async (_, timeoutMs, beside) => {
  const step = async ({ attempt }: FlowStep) => {
    await Promise.all([bookIn(attempt), attempt > 1 && beside()])
    throw new Error('down')
  }
  const options = { delayMs: 0, attempts: 2, timeoutMs }
  const job = declare('job', (flow) => flow.step('sell', step, options).catch(() => 'caught'))
  const { act } = await serve([job, ledgers])
  await act(() => job.get('1').start())
  expect((await act(() => until(job.get('1'), 'stuck'))).problem).toContain('other arguments')
  expect(await act(() => ledgers.get('a').read())).toEqual([1])
})
