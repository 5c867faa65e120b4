import { expect, test, vi } from 'vitest'
import type { StoreWrite } from '../../../durable/store/store.ts'
import { packCall } from '../../../durable/store/stored-call.ts'
import { localReceivers } from '../../../durable/routing/outbox.ts'
import { StoreFailed } from '../../../store.ts'
import { fakeClock } from '../../../testing/index.ts'
import { eventually } from '../../support/eventually.ts'
import { storeOf } from '../timers/support.ts'
import { DAY, declare, range, serve, until } from './support.ts'

const kept = declare('kept', (flow, value: number) => flow.step('step', () => value), { keepMs: DAY })
/** The queue's own rows have the same prefix, and it polls them on the real clock. */
const isOfRun = ({ path }: { path: string }) => /^kept\/\d+$/.test(path)
const isDeletion = (write: StoreWrite) => isOfRun(write) && write.rev === 0

async function complete(key: number, value = key): Promise<number> {
  await kept.get(String(key)).start(value)
  return await kept.get(String(key)).result()
}

test('runs that expire together are deleted in a few commits, with no claim and no hold', async () => {
  using clock = fakeClock()
  const { act, replicas, start } = await serve([kept])
  await act(() => Promise.all(range(100).map((key) => complete(key))))
  // Its successor has none of the rows in its cache.
  await replicas[0]!.leave()
  const store = await storeOf(await start('b'))
  using load = vi.spyOn(store, 'load')
  using commit = vi.spyOn(store, 'commit')
  using swap = vi.spyOn(store, 'swapTimers')
  await clock.advance(DAY)
  await eventually('the runs are deleted', async () => (await store.list('kept/')).length === 0)
  const commits = commit.mock.calls.map(([writes]) => writes.filter(isOfRun).length)
  const sizes = commits.filter((writes) => writes > 0)
  expect(sizes.reduce((sum, size) => sum + size)).toBe(100)
  expect(sizes.length).toBeLessThan(5)
  const rowLoads = load.mock.calls.filter(([wanted]) => wanted.some((one) => isOfRun(one) && one.skipsState !== true))
  expect(rowLoads).toHaveLength(1)
  expect(swap).not.toHaveBeenCalled()
  expect(await store.due(['kept'], Number.MAX_SAFE_INTEGER)).toEqual([])
})

test('a late deletion spares a key that was started again meanwhile', async () => {
  using clock = fakeClock()
  const { act, replicas, log } = await serve([kept])
  const store = await storeOf(replicas[0]!)
  const commit = store.commit.bind(store)
  using spy = vi.spyOn(store, 'commit')
  await act(() => complete(1))
  await clock.advance(DAY / 2)
  await act(() => complete(2))
  // Another replica is quicker: it deletes the first run, and gives its key a run like the second.
  const second = spy.mock.calls.flatMap(([writes]) => writes).findLast((write) => isOfRun(write) && write.state)!
  const setTimers = second.setTimers.map((timer) => ({ ...timer, path: 'kept/1', id: 'again' }))
  spy.mockImplementation(async (writes) => {
    if (!writes.some(isDeletion)) return await commit(writes)
    spy.mockRestore()
    await commit(writes.filter(isDeletion))
    await commit([{ ...second, path: 'kept/1', base: 0, setTimers }])
    return await commit(writes)
  })
  await clock.advance(DAY / 2)
  expect(await act(() => kept.get('1').result())).toBe(2)
  await clock.advance(DAY / 2)
  await eventually('the new run expires in its turn', async () => (await store.list('kept/')).length === 0)
  expect(log).toEqual([])
})

test('a deletion outlasts an outage of the store, and its key can then be started again', async () => {
  using clock = fakeClock()
  const { act, replicas } = await serve([kept])
  const store = await storeOf(replicas[0]!)
  const commit = store.commit.bind(store)
  await act(() => complete(1))
  let deletions = 0
  using _ = vi.spyOn(store, 'commit').mockImplementation(async (writes) => {
    if (!writes.some(isDeletion)) return await commit(writes)
    deletions += 1
    if (deletions === 1) throw new StoreFailed('the store is down', { isTransient: true })
    return await commit(writes)
  })
  await clock.advance(DAY)
  await act(() => until(kept.get('1'), 'new'))
  expect(deletions).toBe(2)
  expect(await act(() => complete(1, 7))).toBe(7)
})

test("a notice that gives a run's timer another call is checked against the store, and changes nothing", async () => {
  const { act, replicas } = await serve([kept])
  const store = await storeOf(replicas[0]!)
  await act(() => complete(1))
  const timers = await store.due(['kept'], Number.MAX_SAFE_INTEGER)
  const { path, name, id } = timers[0]!
  const notice = { path, name, id, due: 0, passed: [], call: packCall({ name: 'start', args: [2], version: 0 }) }
  using swap = vi.spyOn(store, 'swapTimers')
  const [, receive] = localReceivers.entries().find(([key]) => key.startsWith('entityTimers'))!
  await receive('peer', { kind: 'kept', timers: [notice], hasPolled: false, hasMissed: false })
  await expect.poll(() => swap.mock.settledResults).toEqual([{ type: 'fulfilled', value: [] }])
  expect(await store.due(['kept'], Number.MAX_SAFE_INTEGER)).toEqual(timers)
})

test('with a keepMs of 0, result() gets the result, the key is free at once, and the run is deleted soon', async () => {
  using clock = fakeClock()
  const brief = declare('brief', (flow, value: number) => flow.step('step', () => value), { keepMs: 0 })
  const { act } = await serve([brief], { count: 2 })
  const runs = range(20).map((key) => brief.get(String(key)))
  for (const value of [1, 2]) {
    const outcomes = await act(() => Promise.all(runs.map(async (run) => [await run.start(value), await run.result()])))
    expect(outcomes).toEqual(runs.map(() => [true, value]))
  }
  await clock.advance(2_000)
  expect(await act(() => brief.count())).toBe(20)
  await clock.advance(3_000)
  await eventually('the runs are deleted', async () => (await act(() => brief.count())) === 0)
})
