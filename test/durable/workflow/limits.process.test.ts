import { expect, test } from 'vitest'
import { sleep } from '../../../index.ts'
import { fakeClock } from '../../../testing/index.ts'
import { eventually } from '../../support/eventually.ts'
import { failureOf } from '../../support/failure-of.ts'
import { DAY, declare, gate, hang, range, serve, until } from './support.ts'

const by = (tenant: string) => tenant

test("a tenant's runs keep to atOnce across replicas and to their order, and delay no other tenant", async () => {
  const held = gate()
  const order: number[] = []
  const job = declare(
    'job',
    (flow, tenant: string, i: number) =>
      flow.step('work', async () => {
        if (tenant === 'big') await held.pass().then(() => order.push(i))
      }),
    { limits: { by, atOnce: 1 } },
  )
  const { act } = await serve([job], { count: 3 })
  await act(async () => {
    for (const i of range(300)) await job.get(`big/${i}`).start('big', i)
    await job.get('small').start('small', 0)
    await job.get('small').result()
    expect([held.arrived, await job.count({ where: { status: 'queued' } })]).toEqual([1, 299])
    held.open()
    await job.get('big/299').result()
  })
  expect(order).toEqual(range(300))
})

test('a run that waits, fails, is cancelled or is erased returns its slot', async () => {
  let hanging = 0
  const job = declare(
    'job',
    async (flow, how: string) => {
      if (how === 'sleep') await flow.sleep('long', DAY)
      if (how === 'receive') await flow.receive('never')
      if (how === 'retry') await flow.step('fail', () => Promise.reject(new Error('no')), { delayMs: DAY })
      if (how === 'throw') throw new Error('no')
      if (how === 'hang')
        await flow.step('hang', () => {
          hanging++
          return hang(() => hanging--)
        })
      if (how === 'parent') await flow.nursery('n', (nursery) => nursery.start('c', job as never, 'return' as never))
    },
    { limits: { atOnce: 1 } },
  )
  const { act } = await serve([job], { count: 2 })
  await act(async () => {
    for (const how of ['sleep', 'receive', 'retry', 'throw', 'parent']) await job.get(how).start(how)
    await job.get('parent').result()
    for (const key of ['cancelled', 'never begun', 'erased']) await job.get(key).start('hang')
    await job.get('last').start('return')
    await until(job.get('cancelled'), 'running')
    await job.get('never begun').cancel()
    expect(await job.get('never begun').read()).toMatchObject({ status: 'cancelled' })
    await job.get('cancelled').cancel()
    await until(job.get('erased'), 'running')
    await job.erase({ key: 'erased' })
    await job.get('last').result()
  })
  await eventually('no step is left', () => hanging === 0)
})

test('a run that goes on after a wait keeps its place, and keeps to the limit', async () => {
  const [first, events] = [gate(), [] as string[]]
  const job = declare(
    'job',
    async (flow) => {
      if (flow.key === 'early') await flow.receive('go')
      await flow.step('work', async () => {
        events.push(flow.key)
        await first.pass()
        await sleep(1)
        return events.push('end')
      })
    },
    { limits: { atOnce: 1 } },
  )
  const { act } = await serve([job])
  await act(async () => {
    for (const key of ['early', 'second', 'third']) await job.get(key).start()
    await first.untilArrived()
    await job.get('early').signal('go')
    await until(job.get('early'), 'queued')
    first.open()
    await job.get('third').result()
  })
  expect(events).toEqual(['second', 'end', 'early', 'end', 'third', 'end'])
})

test('perMinute holds in any minute, for each tenant', async () => {
  using clock = fakeClock()
  const begun: string[] = []
  const job = declare(
    'job',
    (flow, tenant: string) => flow.step('work', () => begun.push(`${tenant} ${clock.now() / 1_000}`)),
    {
      limits: { by, perMinute: 2 },
    },
  )
  const { act } = await serve([job], { count: 2 })
  await act(() => job.get('a0').start('a'))
  await clock.advance(30_000)
  for (const key of ['a1', 'a2', 'a3', 'a4', 'b0']) await act(() => job.get(key).start(key[0]!))
  await clock.advance(DAY)
  expect(begun).toEqual(['a 0', 'a 30', 'b 30', 'a 60', 'a 90', 'a 120'])
})

test("a fault in 'by' reaches the caller, and fails a child", async () => {
  const job = declare('job', (_flow, _input: { tenant?: string }) => {}, {
    limits: { by: ({ tenant }) => tenant!, atOnce: 1 },
  })
  const parent = declare('parent', (flow) => flow.nursery('n', (nursery) => nursery.start('c', job, {})))
  const { act } = await serve([job, parent])
  await act(async () => {
    expect(await failureOf(job.get('1').start({}))).toMatchObject({ cause: { code: 'INVALID_ARGUMENT' } })
    expect(await job.get('1').read()).toEqual({ status: 'new' })
    await parent.get('1').start()
    expect(await failureOf(parent.get('1').result())).toMatchObject({ code: 'INVALID_ARGUMENT' })
  })
})

test('queued runs go on under a deploy that removes the limits', async () => {
  const held = gate()
  const fn = (flow: Parameters<Parameters<typeof declare>[1]>[0]) => flow.step('work', () => held.pass())
  const job = declare('job', fn, { limits: { atOnce: 1 } })
  const { act, replicas, start } = await serve([job])
  await act(() => Promise.all(range(5).map((i) => job.get(`${i}`).start())))
  await held.untilArrived()
  await replicas[0]!.leave()
  declare('job', fn)
  await start('b')
  held.open()
  await act(() => Promise.all(range(5).map((i) => job.get(`${i}`).result())))
  expect(await act(() => job.count({ where: { status: 'done' } }))).toBe(5)
})
