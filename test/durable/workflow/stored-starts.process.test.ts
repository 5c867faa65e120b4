// Starts by an actor that has the store, while no actor serves the workflow.
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, type TestContext, vi } from 'vitest'
import { z } from 'zod'
import { Replica } from '../../../durable/replica/replica.ts'
import { Calls } from '../../../durable/transaction/calls.ts'
import { Queue } from '../../../durable/workflow/queue/queue.ts'
import { START_ORDER_MS, StartSorter } from '../../../durable/workflow/queue/start-sorter.ts'
import { fakeClock } from '../../../testing/index.ts'
import { advanceUntil } from '../../support/advance-until.ts'
import { eventually } from '../../support/eventually.ts'
import { deadline } from '../../support/headroom.ts'
import { type Postgres, startPostgres, whyNoPostgres } from '../../support/postgres.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { DAY, declare, gate, range, serve, until } from './support.ts'

let postgres: Postgres | undefined
beforeAll(async () => {
  if (whyNoPostgres() === undefined) postgres = await startPostgres({ fsync: false })
})
afterAll(async () => await postgres?.[Symbol.asyncDispose]())

const folder = useRuntimeDir()

async function withoutWorker(store: string) {
  const begun: number[] = []
  const job = declare('job', (flow, number: number) => flow.step('note', () => void begun.push(number)), {
    args: [z.number()],
    limits: { atOnce: 1 },
  })
  return { job, begun, ...(await serve([job], { count: 0, store })) }
}

describe.each(['SQLite', 'PostgreSQL'])('in a new %s database', (database) => {
  async function newStore({ skip }: TestContext): Promise<string> {
    if (database === 'SQLite') return `sqlite:${join(folder.path, 'jobs.db')}`
    skip(postgres === undefined, whyNoPostgres())
    return await postgres!.newDatabase()
  }

  test('stored starts are checked, find duplicates, and run in order when workers come', async (context) => {
    const { job, begun, act, start } = await withoutWorker(await newStore(context))
    const numbers = range(100)
    await act(async () => {
      const started = await Promise.all(numbers.map((number) => job.get(`${number}`).start(number)))
      expect(started).not.toContain(false)
      expect(await job.get('0').start(-1)).toBe(false)
      await expect(job.get('bad').start('x' as never)).rejects.toMatchObject({ cause: { argument: 1 } })
      await job.get('last').start(numbers.length)
    })
    await Promise.all(['a', 'b', 'c'].map(start))
    await act(() => job.get('last').result())
    expect(begun).toEqual([...numbers, numbers.length])
  })

  test('one of two callers wins a key', async (context) => {
    const { job, mesh } = await withoutWorker(await newStore(context))
    const callers = [await mesh.startActor('web1'), await mesh.startActor('web2')]
    for (const key of 'abc') {
      const started = await Promise.all(callers.map((caller) => caller.act(() => job.get(key).start(1))))
      expect(started.filter(Boolean)).toHaveLength(1)
    }
  })

  test('stored starts keep their options', async (context) => {
    const { job, begun, act, start } = await withoutWorker(await newStore(context))
    await act(async () => {
      await job.get('late').with({ delayMs: DAY }).start(0)
      await job.get('1').with({ delayMs: DAY, replace: true }).start(1)
      await job.get('1').with({ replace: true }).start(2)
    })
    await start('a')
    await act(() => job.get('1').result())
    await act(() => until(job.get('late'), 'waiting'))
    expect(begun).toEqual([2])
  })

  test('only the last debounce runs, although all are overdue when a worker comes', async (context) => {
    const begun: number[] = []
    // Without limits, a run begins in the commit of its start.
    const job = declare('job', (flow, number: number) => flow.step('note', () => void begun.push(number)))
    const { act, start } = await serve([job], { count: 0, store: await newStore(context) })
    const debounce = (key: string, number: number, delayMs = 1) =>
      job.get(key).with({ delayMs, replace: true }).start(number)
    const first = await start('a')
    await act(() => debounce('applied', -1, deadline(500)))
    const overdue = Date.now() + deadline(500)
    await first.leave()
    await act(async () => {
      await debounce('stored', -2)
      // These fill a page of the store between the two.
      await Promise.all(range(1_100).map((at) => debounce(`${at}`, -3, DAY)))
      await Promise.all([debounce('applied', 1), debounce('stored', 2)])
    })
    await eventually('the first is overdue', () => Date.now() > overdue)
    await start('b')
    await eventually('the last have begun', () => begun.includes(1) && begun.includes(2))
    expect(begun).toHaveLength(2)
  })

  test('a signal and a result are those of a stored replacement, and not of the ended run', async (context) => {
    const job = declare('job', (flow) => flow.receive('next'))
    const { act, start, replicas } = await serve([job], { store: await newStore(context) })
    const run = job.get('1')
    await act(() => Promise.all([run.start(), run.signal('next', 'old'), run.result()]))
    await replicas[0]!.leave()
    await act(async () => {
      await Promise.all(range(1_100).map((at) => job.get(`earlier ${at}`).with({ delayMs: DAY }).start()))
      await run.with({ replace: true }).start()
    })
    const answers = act(() => Promise.all([run.signal('next', 'new'), run.result()]))
    await start('b')
    expect(await answers).toEqual([true, 'new'])
  })

  test.for(['before', 'after'])(
    'a start returns true and runs once if its last worker dies %s the commit',
    async (when, context) => {
      const { job, begun, act, start } = await withoutWorker(await newStore(context))
      const worker = await start('a')
      const held = gate()
      const call = vi.spyOn(Replica.prototype, 'call').mockImplementationOnce(async function (this: Replica, ...args) {
        if (when === 'after') await this.call(...args)
        await held.pass()
        return [false]
      })
      onTestFinished(() => call.mockRestore())
      const started = act(() => job.get('1').with({ replace: true }).start(1))
      await held.untilArrived()
      if (when === 'after') await act(() => job.get('1').result())
      await worker.die()
      expect(await started).toBe(true)
      await act(() => job.get('2').start(2))
      await start('b')
      await eventually('the next has begun', () => begun.includes(2))
      expect(begun).toEqual([1, 2])
    },
  )
})

test('a caller opens its store only without a worker, and never uses one that its workers did not', async () => {
  using clock = fakeClock()
  const file = join(folder.path, 'other.db')
  const { job, act, mesh, log } = await withoutWorker(`sqlite:${file}`)
  const worker = await mesh.startActor('a', { modules: [job], store: 'memory:' })
  await act(() => job.get('1').start(1))
  expect(existsSync(file)).toBe(false)
  await worker.leave()
  const started = act(() => job.get('2').start(2))
  await eventually('it has compared the stores', () => log.join().includes('another store'))
  await advanceUntil(clock, 'the start fails', started)
  await expect(started).rejects.toThrow(/another store/)
})

test('a start without a worker or a shared store names the cure', async () => {
  using clock = fakeClock()
  const { job, act } = await withoutWorker('memory:')
  const started = act(() => job.get('1').start(1))
  await advanceUntil(clock, 'the start fails', started)
  await expect(started).rejects.toMatchObject({
    code: 'NO_MEMBER',
    message: expect.stringContaining('GREENROOM_STORE'),
  })
})

test.each([
  ['the dispatcher reads the next from the store', true],
  ['it takes longer than a failed start is waited for', false],
])('an old stored start is not overtaken if %s', async (_, losesHints) => {
  const { job, begun, act, start } = await withoutWorker(`sqlite:${join(folder.path, 'jobs.db')}`)
  const outlastWait = async () => {
    const end = Date.now() + 1.25 * START_ORDER_MS
    await eventually('the wait for a start is over', () => Date.now() > end)
  }
  await act(() => job.startMany(range(3).map((number) => [`${number}`, number])))
  if (losesHints) await outlastWait()

  onTestFinished(() => void vi.restoreAllMocks())
  const held = gate()
  // oxlint-disable-next-line typescript/unbound-method
  const [runFunction, report] = [Calls.prototype.runFunction, Queue.prototype.report]
  vi.spyOn(Calls.prototype, 'runFunction').mockImplementation(async function (this: Calls, activation, call, scope) {
    if (call.key === '0') await held.pass()
    return await runFunction.call(this, activation, call, scope)
  })
  vi.spyOn(Queue.prototype, 'report').mockImplementation(function (this: Queue, hint) {
    report.call(this, losesHints && hint[0] === 'queued' ? ['missed'] : hint)
  })
  const sorted = vi.spyOn(StartSorter.prototype, 'holdBack')
  await start('a')
  await eventually('the dispatcher has a later start', () => sorted.mock.calls.length > 0)
  await outlastWait()
  held.open()
  await eventually('all have begun', () => begun.length === 3)
  expect(begun).toEqual([0, 1, 2])
})

test('a stored start keeps its time, and waits for no duplicate before it', async () => {
  const { job, begun, act, start } = await withoutWorker(`sqlite:${join(folder.path, 'jobs.db')}`)
  for (const number of [1, 1, 2]) await act(() => job.get(`${number}`).start(number))
  const storedBy = Date.now()
  const worker = await start('a')
  await act(() => job.get('1').result())
  await worker.act(() => job.get('3').start(3))
  await act(() => job.get('3').result())
  expect(begun).toEqual([1, 2, 3])
  expect((await act(() => job.get('2').read())).startedAt!.getTime()).toBeLessThanOrEqual(storedBy + 2)
})
