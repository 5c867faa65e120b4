import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { cancelScope, moveOnAfter } from '../../../node/scopes/timeouts.ts'
import { MAX_LOCAL_WINDOW_BYTES, WINDOW_BYTES, WINDOW_ITEMS } from '../../../rpc/flow/receive-window.ts'
import { MAX_CALLS_IN_FLIGHT } from '../../../rpc/caller/calls-in-flight.ts'
import { STREAM_PROTOCOL } from '../../../rpc/wire/protocol.ts'
import { MAX_UNCLAIMED_STREAMS } from '../../../rpc/streams/stream-arrivals.ts'
import { eventually } from '../../support/eventually.ts'
import { deadline } from '../../support/headroom.ts'
import type { InProcessActor, InProcessMesh } from '../../support/mesh-in-process.ts'
import { meshInProcess } from '../../support/mesh-in-process.ts'
import { within } from '../../support/within.ts'
import {
  add,
  count,
  countAlong,
  countThenRaise,
  events,
  flood,
  giveFunctions,
  hang,
  once,
  portals,
  produced,
  raiseInCleanUp,
  resetStage,
  stage,
} from '../fixtures/stage.ts'

let mesh: InProcessMesh
let a: InProcessActor
let b: InProcessActor
let c: InProcessActor

beforeAll(async () => {
  mesh = await meshInProcess([stage], 3)
  ;[a, b, c] = mesh.actors as [InProcessActor, InProcessActor, InProcessActor]
})
afterAll(async () => await mesh[Symbol.asyncDispose]())
beforeEach(resetStage)

async function collect<T>(stream: AsyncIterable<T>): Promise<T[]> {
  const items: T[] = []
  for await (const item of stream) items.push(item)
  return items
}

describe('items', () => {
  test('arrive in order across several windows', async () => {
    const items = await within('the stream', collect(a.portalTo(b).run(count, 5 * WINDOW_ITEMS)))
    expect(items).toEqual(Array.from({ length: 5 * WINDOW_ITEMS }, (_, i) => i))
  })

  test('an empty stream ends normally', async () => {
    expect(await collect(a.portalTo(b).run(count, 0))).toEqual([])
  })

  test('a finished stream stays finished', async () => {
    const stream = a.portalTo(b).run(count, 1)
    expect(await collect(stream)).toEqual([0])
    expect(await stream.next()).toEqual({ done: true, value: undefined })
    expect(await stream.return()).toEqual({ done: true, value: undefined })
  })

  test('several consumers share a stream: each item reaches one of them', async () => {
    const stream = a.portalTo(b).run(count, 3_000)
    const parts = await within('the consumers', Promise.all([collect(stream), collect(stream), collect(stream)]))
    expect(parts.flat().toSorted((x, y) => x - y)).toEqual(Array.from({ length: 3_000 }, (_, i) => i))
  })

  test('a stream can be forwarded through another actor', async () => {
    portals.set('c', b.portalTo(c))
    expect(await within('the stream', collect(a.portalTo(b).run(countAlong, ['c'], 2_500)))).toHaveLength(2_500)
  })

  test('twenty streams at once do not mix', async () => {
    const streams = Array.from({ length: 20 }, async (_, i) => await collect(a.portalTo(b).run(count, 100 * i)))
    const all = await within('all streams', Promise.all(streams))
    for (const [i, items] of all.entries()) expect(items).toEqual(Array.from({ length: 100 * i }, (_, j) => j))
  })

  test('a hundred streams can open at once on a new connection', async () => {
    await using fresh = await meshInProcess([stage])
    const [first, second] = fresh.actors as [InProcessActor, InProcessActor]
    const streams = Array.from({ length: 100 }, async () => await collect(first.portalTo(second).run(count, 10)))
    for (const items of await within('all streams', Promise.all(streams))) expect(items).toHaveLength(10)
  })

  test('a thousand simultaneous streams succeed despite MAX_UNCLAIMED_STREAMS', async () => {
    expect(MAX_UNCLAIMED_STREAMS).toBeLessThan(1_000)
    const streams = Array.from({ length: 1_000 }, async () => await collect(a.portalTo(b).run(count, 3)))
    for (const items of await within('all streams', Promise.all(streams), 20_000)) expect(items).toEqual([0, 1, 2])
  })

  test('a stream is not opened while its call is queued', async () => {
    await using fresh = await meshInProcess([stage])
    const [first, second] = fresh.actors as [InProcessActor, InProcessActor]
    const controller = new AbortController()
    const full = first.portalTo(second).with({ signal: controller.signal })
    for (let i = 0; i < MAX_CALLS_IN_FLIGHT; i++) full.run(hang, 'hang').catch(() => {})
    await eventually('the lane is full', () => events.length === MAX_CALLS_IN_FLIGHT)
    const items = collect(first.portalTo(second).run(count, 3))
    await first.portalTo(second).describe()
    const connection = await first.network.connect(second.id, [])
    expect(connection.streams.filter(({ protocol }) => protocol === STREAM_PROTOCOL)).toEqual([])
    controller.abort()
    expect(await within('the items', items, 10_000)).toEqual([0, 1, 2])
  })
})

describe('ends', () => {
  test('an error comes after all the items that were yielded before it', async () => {
    const items: number[] = []
    const reading = (async () => {
      for await (const item of a.portalTo(b).run(countThenRaise, 1_500)) items.push(item)
    })()
    await expect(within('the stream', reading)).rejects.toMatchObject({
      code: 'REMOTE_ACTOR_ERROR',
      cause: expect.any(RangeError),
    })
    expect(items).toHaveLength(1_500)
  })

  test('an unserialisable item ends the stream with an error that names it', async () => {
    await expect(collect(a.portalTo(b).run(giveFunctions))).rejects.toThrow('item.f is a function')
  })

  test('break cancels the producer, and its finally has run when the loop is left', async () => {
    for await (const _ of a.portalTo(b).run(flood)) break
    expect(events).toEqual(['flood cleaned up'])
  })

  test('break in one reader ends another waiting reader without an error', async () => {
    const stream = a.portalTo(b).run(once)
    await stream.next()
    const other = stream.next()
    await within('the return', stream.return())
    expect(await within('the other reader', other)).toEqual({ done: true, value: undefined })
    expect(events).toEqual(['once cleaned up'])
  })

  test('break reaches a producer that waits for something else', async () => {
    for await (const _ of a.portalTo(b).run(once)) break
    expect(events).toEqual(['once cleaned up'])
  })

  test('an error in the loop cancels the producer and propagates', async () => {
    const boom = new Error('boom')
    const reading = (async () => {
      for await (const _ of a.portalTo(b).run(flood)) throw boom
    })()
    await expect(within('the loop', reading)).rejects.toBe(boom)
    expect(events).toEqual(['flood cleaned up'])
  })

  test('an error in the producer’s clean-up is not lost', async () => {
    const reading = (async () => {
      for await (const _ of a.portalTo(b).run(raiseInCleanUp)) break
    })()
    await expect(within('the loop', reading)).rejects.toMatchObject({ cause: { message: 'in clean-up' } })
  })

  test('disposing a stream cancels it, also when nobody has read from it', async () => {
    {
      await using stream = a.portalTo(b).run(once)
      expect(stream).toBeDefined()
    }
    // whether the generator had begun or not, nothing of it is left
    expect(events.filter((event) => event !== 'once cleaned up')).toEqual([])
    expect(await a.portalTo(b).run(add, 1, 1)).toBe(2)
  })

  test('cancelling a loop in an inner scope closes the stream', async () => {
    const stream = a.portalTo(b).run(once)
    expect(await stream.next()).toMatchObject({ value: 1 })
    const { cancelled } = await within(
      'the reader',
      moveOnAfter(20, async () => await Array.fromAsync(stream)),
    )
    expect([cancelled, ...events]).toEqual([true, 'once cleaned up'])
    await expect(stream.next()).rejects.toMatchObject({ code: 'STREAM_CLOSED' })
    await within('its end', stream.finished())
  })

  test('a scope that is cancelled ends the stream and waits for the producer’s clean-up', async () => {
    const { cancelled } = await within(
      'the scope',
      cancelScope(async (scope) => {
        for await (const _ of a.portalTo(b).run(flood)) scope.cancel('it has begun')
      }),
    )
    expect(cancelled).toBe(true)
    expect(events).toEqual(['flood cleaned up'])
  })

  test('break in the last of three actors stops the first one', async () => {
    portals.set('c', b.portalTo(c))
    for await (const item of a.portalTo(b).run(countAlong, ['c'], 1_000_000)) if (item === 10) break
    expect(await b.portalTo(c).run(add, 1, 1)).toBe(2)
  })
})

describe('backpressure', () => {
  test('a consumer that does not read stops the producer within the window', async () => {
    const stream = a.portalTo(b).run(flood)
    await stream.next()
    await eventually('the producer comes to a window of items', () => produced.count >= WINDOW_ITEMS - 1)
    for (let i = 0; i < 200; i++) await a.portalTo(b).run(add, 1, 1)
    expect(produced.count).toBeLessThanOrEqual(WINDOW_ITEMS + 1)
    await stream.return()
  })

  test('large items stop the producer within the byte window', async () => {
    const size = 50_000
    const stream = a.portalTo(b).run(flood, size)
    await stream.next()
    await eventually('the producer comes to a window of bytes', () => produced.count >= WINDOW_BYTES / size - 1)
    for (let i = 0; i < 200; i++) await a.portalTo(b).run(add, 1, 1)
    expect(produced.count * size).toBeLessThanOrEqual(WINDOW_BYTES + 2 * size)
    await stream.return()
  })

  test.runIf(process.platform === 'linux').each([
    ['bytes', 50_000, MAX_LOCAL_WINDOW_BYTES / 50_000 + 2],
    ['items', undefined, WINDOW_ITEMS + 1],
  ])('on a unix socket, the window of a fast consumer stays within its %s', async (_unit, size, mostAhead) => {
    const stream = a.portalTo(b).run(flood, size)
    const taken = Math.ceil(20 * mostAhead)
    for (let i = 0; i < taken; i++) await stream.next()
    for (let i = 0; i < 200; i++) await a.portalTo(b).run(add, 1, 1)
    expect(produced.count - taken).toBeLessThanOrEqual(mostAhead)
    await stream.return()
  })

  test('a stream that nobody reads delays no other call, no other stream and no cancel', async () => {
    const stuck = Array.from({ length: 10 }, () => a.portalTo(b).run(flood, 60_000))
    await Promise.all(stuck.map(async (stream) => await stream.next()))
    expect(await within('a call', a.portalTo(b).run(add, 1, 2), 1_000)).toBe(3)
    expect(await within('a stream', collect(a.portalTo(b).run(count, 3_000)))).toHaveLength(3_000)
    await within('the cancels', Promise.all(stuck.map(async (stream) => await stream.return())), 2_000)
    expect(events).toHaveLength(10)
  })

  test('a slow consumer receives every item in order', async () => {
    let expected = 0
    for await (const item of a.portalTo(b).run(count, 3 * WINDOW_ITEMS)) {
      expect(item).toBe(expected++)
      if (item % 200 === 0) await a.portalTo(b).run(add, 1, 1)
    }
    expect(expected).toBe(3 * WINDOW_ITEMS)
  })
})

test('a stuck consumer delays calls on its connection by at most a few milliseconds', async () => {
  const medianOfCalls = async (): Promise<number> => {
    const ms: number[] = []
    for (let i = 0; i < 300; i++) {
      const start = performance.now()
      await a.portalTo(b).run(add, 1, 1)
      ms.push(performance.now() - start)
    }
    return ms.sort((one, other) => one - other)[ms.length >> 1]!
  }
  await medianOfCalls()
  const before = await medianOfCalls()
  const stuck = Array.from({ length: 8 }, () => a.portalTo(b).run(flood, 16 * 1024))
  for (const stream of stuck) await stream.next()
  await eventually('the producers stand still', async () => {
    const { count: then } = produced
    await new Promise((resolve) => void setTimeout(resolve, 50))
    return produced.count === then
  })
  expect(await medianOfCalls()).toBeLessThan(before + deadline(3))
  for (const stream of stuck) await stream.return()
})
