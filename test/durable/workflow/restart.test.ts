import { expect, test } from 'vitest'
import type { BulkStore } from '../../../durable/store/format.ts'
import { storeOf } from '../timers/support.ts'
import { declare, gate, range, serve, until } from './support.ts'

test('a restart keeps the key and the parent, runs finally, and gives steps and children a new life', async () => {
  const ids = new Set<string>()
  const double = declare('double', (_flow, n: number) => 2 * n)
  const loop = declare('loop', async (flow, n: number) => {
    try {
      const next = await flow.call('double', double, n)
      return next < 10 ? flow.restart(next) : next
    } finally {
      await flow.shield(() => flow.step('clean up', ({ id }) => void ids.add(id)))
    }
  })
  const parent = declare('parent', (flow) => flow.call('loop', loop, 1))
  const { act } = await serve([parent, loop, double], { count: 2 })
  await act(() => parent.get('1').start())
  expect([await act(() => parent.get('1').result()), ids.size, await act(() => double.count())]).toEqual([16, 4, 1])
})

test('no signal is lost or repeated at restarts and crashes, and only the pages of unread ones stay', async () => {
  const inbox = declare('inbox', async (flow, got: number[]) => {
    if (got.length === 100) return [got, await flow.receive('end'), await flow.receive('old')]
    const { value } = await flow.receive(['even', 'odd'])
    const number = Number(value)
    await flow.step('pad', () => 'x'.repeat(number % 5 === 0 ? 2_000 : 10))
    return flow.restart([...got, number])
  })
  const { act, replicas, start } = await serve([inbox])
  const run = inbox.get('1')
  const send = (i: number) => run.signal(i % 3 === 0 ? 'even' : 'odd', `${i}`.padEnd(i % 7 === 0 ? 1_500 : 0))
  let replica = replicas[0]!
  await act(() => run.signal('old', 'kept'))
  for (const i of range(100)) {
    if (i === 40) await act(() => run.start([]))
    await act(() => send(i))
    if (i % 30 !== 20) continue
    await replica.die()
    replica = await start(`after ${i}`)
  }
  await expect.poll(() => act(() => run.read())).toMatchObject({ waitingFor: { name: 'end' } })
  expect(await ((await storeOf(replica)) as BulkStore).timersOf('inbox/1')).toHaveLength(1)
  await act(() => run.signal('end', 'end'))
  expect(await act(() => run.result())).toEqual([range(100), 'end', 'kept'])
})

test('a run that catches its cancel and restarts is ended', async () => {
  const held = gate()
  const loop = declare('loop', async (flow) => {
    await flow.step('work', () => held.pass()).catch(() => {})
    return flow.restart()
  })
  const { act } = await serve([loop])
  await act(() => loop.get('1').start())
  await held.untilArrived()
  await act(() => loop.get('1').cancel())
  expect((await act(() => until(loop.get('1'), 'cancelled'))).error).toMatchObject({ code: 'CANCELLED' })
})
