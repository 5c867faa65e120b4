import { PassThrough } from 'node:stream'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { afterAll, afterEach, beforeAll, describe, expect, test, vi } from 'vitest'
import { batch, mapConcurrent, merge, moveOnAfter, share, sleep } from '../../../index.ts'
import { fakeClock, openTestMesh, type TestActor, type TestMesh } from '../../../testing/index.ts'
import { eventually } from '../../support/eventually.ts'
import { take } from '../topic/fixtures/news.ts'
import { producers, quiet, running, ticks } from './fixtures/producers.ts'

let mesh: TestMesh
let remote: TestActor
beforeAll(async () => {
  mesh = await openTestMesh()
  remote = await mesh.startActor('remote', { modules: [producers] })
})
afterAll(async () => await mesh[Symbol.asyncDispose]())
afterEach(async () => {
  await eventually('all producers have ended', () => running.length === 0)
})

async function* failing(): AsyncGenerator<string> {
  yield 'last'
  throw new Error('broken')
}

describe('merge', () => {
  test('takes turns among its sources and ends after the last', async () => {
    expect(await Array.fromAsync(merge([1, 2, 3], ['a', 'b']))).toEqual([1, 'a', 2, 'b', 3])
    expect(await Array.fromAsync(merge())).toEqual([])
  })

  test('answers pending reads in their order, from many sources', async () => {
    const numbers = Array.from({ length: 2_000 }, (_, i) => i)
    const merged = merge(...numbers.map((number) => [number]))
    const reads = await Promise.all([...numbers, 'end'].map(async () => await merged.next()))
    expect(reads.map(({ value }) => value)).toEqual([...numbers, undefined])
  })

  test('reads one item ahead', async () => {
    const next = vi.fn(() => ({ done: false, value: 1 }))
    await using merged = merge({ [Symbol.iterator]: () => ({ next }) })
    await merged.next()
    await nextTurn()
    expect(next).toHaveBeenCalledTimes(2)
  })

  test('closes quiet sources of every kind before return() resolves', async () => {
    const [node, cancel] = [new PassThrough(), vi.fn()]
    const merged = merge(quiet('here'), remote.portal.run(quiet, 'there'), node, new ReadableStream({ cancel }))
    expect(await take(merged, 2)).toEqual(['here', 'there'])
    const pending = merged.next()
    await merged.return!()
    expect([running, node.destroyed, cancel.mock.calls.length, (await pending).done]).toEqual([[], true, 1, true])
  })

  test('an error or a cancel ends all sources first', async () => {
    await expect(Array.fromAsync(merge(quiet('a'), failing()))).rejects.toThrow('broken')
    expect(running).toEqual([])
    const merged = merge(quiet('a'), remote.portal.run(quiet, 'b'))
    await take(merged, 2)
    expect((await moveOnAfter(1, () => Array.fromAsync(merged))).cancelled).toBe(true)
    expect(running).toEqual([])
  })
})

describe('batch', () => {
  test('groups by size, and yields the rest before the end or an error', async () => {
    expect(await Array.fromAsync(batch([1, 2, 3, 4, 5], { size: 2 }))).toEqual([[1, 2], [3, 4], [5]])
    const batches = batch(failing(), { size: 9 })
    expect(await take(batches, 1)).toEqual([['last']])
    await expect(batches.next()).rejects.toThrow('broken')
  })

  test('counts the time from the first item of each batch', async () => {
    using clock = fakeClock()
    async function* timed(): AsyncGenerator<number> {
      for (const ms of [500, 90, 20, 70, 300]) yield await sleep(ms).then(() => ms)
    }
    const batches = Array.fromAsync(batch(timed(), { ms: 100 }))
    await nextTurn()
    await clock.advance(1_000)
    expect(await batches).toEqual([[500, 90], [20, 70], [300]])
  })
})

describe('mapConcurrent', () => {
  test.each([
    [true, [30, 10, 15]],
    [false, [10, 15, 30]],
  ])('with ordered: %s', async (ordered, expected) => {
    using clock = fakeClock()
    const results = Array.fromAsync(
      mapConcurrent([30, 10, 15], (ms) => sleep(ms).then(() => ms), { concurrency: 2, ordered }),
    )
    await clock.advance(100)
    expect(await results).toEqual(expected)
  })

  test('the first error cancels the other calls', async () => {
    const results = mapConcurrent([quiet('a'), failing()], (items) => Array.fromAsync(items), { concurrency: 2 })
    await expect(results.next()).rejects.toThrow('broken')
    expect(running).toEqual([])
  })
})

describe.each([
  ['merge', merge],
  ['batch', (source) => batch(source, { size: 1 })],
  ['mapConcurrent', (source) => mapConcurrent(source, String, { concurrency: 2 })],
] as [string, (source: Iterable<unknown> | AsyncIterable<unknown>) => AsyncIterableIterator<unknown>][])(
  'the shutdown of %s',
  (_, operator) => {
    test('closes a source that yields a rejected promise', async () => {
      const close = vi.fn()
      const next = () => ({ done: false, value: Promise.reject(new Error('broken')) })
      await expect(operator({ [Symbol.iterator]: () => ({ next, return: close }) }).next()).rejects.toThrow('broken')
      expect(close).toHaveBeenCalledOnce()
    })

    test('throws the clean-up error of a source that was waiting', async () => {
      async function* source(): AsyncGenerator<void> {
        yield await sleep(600_000).catch(() => Promise.reject(new Error('clean-up')))
      }
      const items = operator(source())
      const pending = items.next()
      await nextTurn()
      await expect(Promise.all([pending, items.return!()])).rejects.toThrow('clean-up')
    })
  },
)

describe('share', () => {
  test("outlives its first subscriber's call, stops after the last and starts again", async () => {
    const first = remote.portal.run(ticks)
    expect(await take(first, 2)).toEqual([0, 1])
    const second = remote.portal.run(ticks)
    const [from] = await take(second, 1)
    expect(from).toBeGreaterThan(1)
    await first.return()
    expect((await take(second, 30)).at(-1)).toBe(from! + 30)
    expect(running).toEqual(['remote'])
    await second.return()
    await eventually('the source has stopped', () => running.length === 0)
    await using third = remote.portal.run(ticks)
    expect(await take(third, 1)).toEqual([0])
  })

  test('a new run waits for the clean-up of the one before', async () => {
    const open = vi.fn(() => quiet(`beside ${running.length}`))
    const shared = share(open)
    await mesh.act(async () => {
      expect([open.mock.calls.length, shared.subscribers]).toEqual([0, 0])
      const first = shared.subscribe()
      await first.next()
      void first.next()
      await nextTurn()
      const left = first.return()
      await using second = shared.subscribe()
      expect([await take(second, 1), shared.subscribers]).toEqual([['beside 0'], 1])
      await left
    })
  })

  test('an error reaches all subscribers, and the next one opens the source again', async () => {
    const shared = share(vi.fn(async () => [1]).mockRejectedValueOnce(new Error('broken')))
    await mesh.act(async () => {
      for (const items of [shared.subscribe(), shared.subscribe()]) await expect(items.next()).rejects.toThrow('broken')
      expect(await Array.fromAsync(shared.subscribe())).toEqual([1])
    })
  })

  test('each actor has its own source, which ends with it', async () => {
    const brief = await mesh.startActor('brief')
    await using other = remote.portal.run(ticks)
    await other.next()
    await brief.act(() => ticks().next())
    expect(running).toEqual(['remote', 'brief'])
    await brief.leave()
    expect(running).toEqual(['remote'])
  })
})

test('operators name an invalid argument', () => {
  expect(() => merge([], 5 as never)).toThrow('merge takes an iterable')
  expect(() => batch([], {})).toThrow('size, ms or both')
  expect(() => batch([], { size: 0 })).toThrow('size')
  expect(() => mapConcurrent([], String, {} as never)).toThrow('concurrency')
  expect(() => share([] as never)).toThrow('share takes a function')
})
