import { expect, test } from 'vitest'
import { currentActor, type Flow, sleep } from '../../../../index.ts'
import { failureOf } from '../../../support/failure-of.ts'
import { deadline } from '../../../support/headroom.ts'
import { declare, gate, range, serve, until } from '../support.ts'

const by = (tenant: string) => tenant

/** A step that waits at a gate, and notes its run and its replica. */
function gated() {
  const held = gate()
  const [keys, replicas]: [string[], string[]] = [[], []]
  const fn = (flow: Flow, _tenant?: string, _priority?: number) =>
    flow.step('work', () => {
      keys.push(flow.key)
      replicas.push(currentActor().name)
      return held.pass()
    })
  return { held, keys, replicas, fn }
}

test('tenants take turns under a total, however many runs each has', async () => {
  const { held, keys, fn } = gated()
  const job = declare('job', fn, { limits: { by: (tenant) => tenant!, total: { atOnce: 1 } } })
  const { act } = await serve([job])
  await act(async () => {
    await job.get('z').start('z')
    await held.untilArrived()
    for (const key of ['a1', 'a2', 'a3', 'a4', 'b1', 'b2', 'c1']) await job.get(key).start(key[0])
    expect(await job.count({ where: { status: 'running' } })).toBe(1)
    held.open()
    await job.get('a4').result()
  })
  expect(keys).toEqual(['z', 'a1', 'b1', 'c1', 'a2', 'b2', 'a3', 'a4'])
})

test.for([false, true])('a higher priority goes first, also from the store: %s', async (restarts) => {
  const { held, keys, fn } = gated()
  const job = declare('job', fn, { limits: { atOnce: 1, priority: (_, priority) => priority } })
  const { act, replicas, start } = await serve([job])
  const priorities = [...range(80).map(() => undefined), -1e9, -1, 0.5, 10, 2, 10]
  await act(() => job.get('first').start('', 99))
  await held.untilArrived()
  for (const [i, priority] of priorities.entries()) await act(() => job.get(`${i}`).start('', priority))
  expect(await failureOf(act(() => job.get('bad').start('', NaN)))).toMatchObject({
    cause: { code: 'INVALID_ARGUMENT' },
  })
  if (restarts) await replicas[0]!.leave().then(() => start('b'))
  held.open()
  await act(() => job.get('80').result())
  expect(keys.filter((key) => key !== 'first').map(Number)).toEqual([83, 85, 84, 82, ...range(80), 81, 80])
})

test('each replica runs up to perReplica, and one that joins takes its share at once', async () => {
  const { held, replicas, fn } = gated()
  const job = declare('job', fn, { limits: { perReplica: 2 } })
  const { act, start } = await serve([job], { count: 2 })
  await act(() => Promise.all(range(20).map((i) => job.get(`${i}`).start())))
  await held.untilArrived(4)
  await start('c')
  await held.untilArrived(6)
  expect(await act(() => job.count({ where: { status: 'queued' } }))).toBe(14)
  expect(replicas.toSorted().join('')).toBe('aabbcc')
})

test('no replica is idle while another has two runs', async () => {
  const { held, replicas, fn } = gated()
  const job = declare('job', fn, { limits: { atOnce: 3 } })
  const { act } = await serve([job], { count: 3 })
  await act(() => Promise.all(range(9).map((i) => job.get(`${i}`).start())))
  await held.untilArrived(3)
  expect(replicas.toSorted().join('')).toBe('abc')
})

test.for(['goes on', 'gets help'])('without limits, a replica runs 1,000, queues the rest, and %s', async (how) => {
  const { held, keys, fn } = gated()
  const job = declare('job', fn)
  const { act, start } = await serve([job])
  await act(() => Promise.all(range(1_050).map((i) => job.get(`${i}`).start())))
  await held.untilArrived(1_000)
  expect(await act(() => job.count({ where: { status: 'queued' } }))).toBe(50)
  if (how === 'gets help') await start('b').then(() => held.untilArrived(1_050))
  held.open()
  await expect
    .poll(() => act(() => job.count({ where: { status: 'done' } })), { timeout: deadline(20_000) })
    .toBe(1_050)
  expect(keys).toHaveLength(1_050)
})

test.for([undefined, { atOnce: 1 }, { by: () => 'other', atOnce: 9 }])(
  'new limits apply to the running, queued and waiting runs of %j',
  async (limits) => {
    const declareJob = ({ fn }: ReturnType<typeof gated>, options: object) =>
      declare(
        'job',
        async (flow, _tenant: string, _padding: string) => {
          if (flow.key.endsWith('0')) await flow.receive('go')
          await fn(flow)
        },
        options,
      )
    const [before, after] = [gated(), gated()]
    const keys = range(4).flatMap((i) => [`a${i}`, `b${i}`])
    const job = declareJob(before, { limits })
    const { act, replicas, start } = await serve([job])
    for (const key of keys) await act(() => job.get(key).start(key[0]!, 'x'.repeat(5_000)))
    await before.held.untilArrived()
    await replicas[0]!.leave()
    declareJob(after, { limits: { by, atOnce: 2 } })
    await start('b')
    for (const key of ['a0', 'b0']) await act(() => job.get(key).signal('go'))
    await after.held.untilArrived(4)
    await expect.poll(() => act(() => job.count({ where: { status: 'queued' } }))).toBe(4)
    expect(after.keys.map((key) => key[0]!).toSorted()).toEqual(['a', 'a', 'b', 'b'])
    after.held.open()
    await act(() => Promise.all(keys.map((key) => job.get(key).result())))
  },
)

test("a cancel reaches a run that commits without a break away from its key's replica", async () => {
  const fn = async (flow: Flow) => {
    for (;;) await flow.step('spin', () => {})
  }
  const job = declare('job', fn, { limits: { atOnce: 6 } })
  const { act, start } = await serve([job])
  const runs = range(6).map((i) => job.get(`${i}`))
  for (const run of runs) await act(() => run.start().then(() => until(run, 'running')))
  await start('b')
  await act(() => Promise.all(runs.map((run) => run.cancel())))
  for (const run of runs) expect(await act(() => until(run, 'cancelled'))).toMatchObject({ lastStep: 'spin' })
})

test("a step's result is stored although the code then waits for something else", async () => {
  const job = declare('job', (flow) => flow.step('work', () => {}).then(() => sleep(60_000)))
  const { act } = await serve([job])
  await act(() => job.get('1').start())
  await expect.poll(() => act(() => job.get('1').read())).toMatchObject({ status: 'running', lastStep: 'work' })
})
