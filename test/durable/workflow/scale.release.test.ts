import { queryObjects } from 'node:v8'
import { expect, test } from 'vitest'
import type { BulkStore } from '../../../durable/store/format.ts'
import { type FlowStep, waitForActor } from '../../../index.ts'
import { readVitals } from '../../../observe.ts'
import { eventually } from '../../support/eventually.ts'
import { deadline } from '../../support/headroom.ts'
import { newFile } from '../store/support.ts'
import { storeOf } from '../timers/support.ts'
import { DAY, declare, gate, range, serve, until, withoutAudits } from './support.ts'

const options = { timeout: deadline(240_000) }

test('a run of 12,000 steps is replayed at another replica', options, async () => {
  let ran = 0
  const long = declare('long', async (flow) => {
    let sum = 0
    for (const i of range(12_000))
      sum += await flow.step('add', () => {
        ran++
        return i
      })
    return sum + (await flow.receive<number>('more'))
  })
  const { act, replicas, start } = await serve([long])
  await act(async () => {
    await long.get('1').start()
    return await until(long.get('1'), 'waiting', 120_000)
  })
  await replicas[0]!.die()
  await start('b')
  await act(() => long.get('1').signal('more', 1))
  expect([await act(() => long.get('1').result()), ran]).toEqual([6_000 * 11_999 + 1, 12_000])
})

test('12,000 children wait at once, and all clean up after a cancel', options, async () => {
  const counts = { begun: 0, cleaned: 0 }
  const child = declare('child', async (flow) => {
    await flow.step('begin', () => {
      counts.begun += 1
    })
    try {
      await flow.sleep('long', DAY)
    } finally {
      await flow.shield(() =>
        flow.step('clean', () => {
          counts.cleaned += 1
        }),
      )
    }
  })
  const parent = declare('parent', (flow) =>
    flow.nursery('all', async (nursery) => {
      for (const i of range(12_000)) await nursery.start(`${i}`, child)
    }),
  )
  const { act } = await serve([parent, child], { store: `sqlite:${newFile()}` })
  await act(() => parent.get('1').start())
  await eventually('all have begun', () => counts.begun === 12_000, 120_000)
  await act(async () => {
    await parent.get('1').cancel()
    return await until(parent.get('1'), 'cancelled', 120_000)
  })
  expect(counts).toEqual({ begun: 12_000, cleaned: 12_000 })
})

test("one tenant's 20,000 queued jobs are not in memory, and another's job passes them", options, async () => {
  const held = gate()
  const job = declare('job', (flow, tenant: string) => flow.step('work', () => tenant === 'big' && held.pass()), {
    limits: { by: (tenant) => tenant, atOnce: 2 },
  })
  const { act } = await serve([job], { store: `sqlite:${newFile()}` })
  await act(async () => {
    for (const batch of range(40)) await Promise.all(range(500).map((i) => job.get(`${batch}/${i}`).start('big')))
    await job.get('small').start('small')
    await job.get('small').result()
    const stats = async () => (await readVitals(await waitForActor('a'))).entities![0]!
    await eventually('no send waits', async () => (await stats()).waitingTimers === 0, 60_000)
    expect([(await stats()).runs!.running, await job.count({ where: { status: 'queued' } })]).toEqual([2, 19_998])
  })
})

test('none of 26,000 tenants starves, although the queues of the others never empty', options, async () => {
  withoutAudits()
  const served = new Set<number>()
  const job = declare(
    'job',
    async (flow, tenant: number) => {
      for (;;) {
        await flow.step('work', () => void served.add(tenant))
        await flow.sleep('again', 1)
      }
    },
    { limits: { by: (tenant) => tenant, total: { atOnce: 100 } } },
  )
  const { act } = await serve([job], { store: `sqlite:${newFile()}` })
  await act(async () => {
    await job.pause()
    for (const batch of range(52))
      await Promise.all(range(500).map((i) => job.get(`${batch}/${i}`).start(500 * batch + i)))
    await job.resume()
  })
  await expect.poll(() => served.size, { timeout: deadline(180_000) }).toBe(26_000)
})

test('a full journal refuses operations, and leaves room for the clean-up', options, async () => {
  const big = new Uint8Array(1_000_000)
  const endless = declare('endless', async (flow) => {
    try {
      for (;;) await flow.step('big', () => big)
    } catch (error) {
      return await flow.shield(() => flow.step('clean', () => (error as { limit: string }).limit))
    }
  })
  const { act } = await serve([endless])
  expect(
    await act(async () => {
      await endless.get('1').start()
      return await endless.get('1').result()
    }),
  ).toBe('MAX_JOURNAL_BYTES')
})

test.each([
  ['MAX_UNREAD_SIGNALS', range(10_000).map(() => 'noise')],
  ['MAX_SIGNAL_NAME_BYTES', range(2_500).map((i) => `${i}`.padEnd(200))],
])(
  'a run at its limit %s still gets the signal that it waits for',
  { timeout: deadline(240_000) },
  async (limit, names) => {
    const job = declare('job', (flow) => flow.receive('wanted'))
    const { act } = await serve([job])
    const run = job.get('1')
    await act(async () => {
      await run.start()
      for (let at = 0; at < names.length; at += 100)
        await Promise.all(names.slice(at, at + 100).map((name) => run.signal(name)))
      await expect(run.signal('other')).rejects.toMatchObject({ cause: { limit } })
      await run.signal('wanted', 7)
      expect(await run.result()).toBe(7)
    })
  },
)

test('10,000 steps in one Promise.all each fail once, and all end', options, async () => {
  const flaky = (i: number) => (step: FlowStep) => (step.attempt === 1 ? Promise.reject(new Error('x'.repeat(900))) : i)
  const job = declare('job', (flow) =>
    Promise.all(range(10_000).map((i) => flow.step('s', flaky(i), { delayMs: 200 }))),
  )
  const { act } = await serve([job], { store: `sqlite:${newFile()}` })
  await act(() => job.get('1').start())
  expect(await act(() => job.get('1').result())).toEqual(range(10_000))
})

test("a run's heap and stored bytes are level over 10,000 restarts", options, async () => {
  const loop = declare('loop', async (flow, round: number) => {
    await flow.step('work', () => 'x'.repeat(2_000))
    if (round === 1_000 || round === 10_000) await flow.receive(`measured ${round}`)
    return flow.restart(round + 1)
  })
  const { act, replicas } = await serve([loop])
  const store = (await storeOf(replicas[0]!)) as BulkStore
  const run = loop.get('1')
  const measure = async () => {
    await act(() => until(run, 'waiting', 200_000))
    // That collects the garbage.
    const promises = queryObjects(Promise, { format: 'count' })
    const { heapUsed } = process.memoryUsage()
    const [row] = await store.list('loop/')
    return { promises, heapUsed, rowBytes: row!.state.length, pages: (await store.timersOf('loop/1')).length }
  }
  await act(() => Promise.all([run.signal('never read'), run.start(0)]))
  const early = await measure()
  await act(() => run.signal('measured 1000'))
  const late = await measure()
  expect(late.pages).toBe(early.pages)
  expect(late.rowBytes - early.rowBytes).toBeLessThan(50)
  expect(late.promises - early.promises).toBeLessThan(1_000)
  expect(late.heapUsed - early.heapUsed).toBeLessThan(5_000_000)
})
