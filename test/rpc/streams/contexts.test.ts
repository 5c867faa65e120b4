import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { cancelScope } from '../../../node/scopes/timeouts.ts'
import { WINDOW_ITEMS } from '../../../rpc/flow/receive-window.ts'
import { eventually } from '../../support/eventually.ts'
import type { InProcessActor, InProcessMesh } from '../../support/mesh-in-process.ts'
import { meshInProcess } from '../../support/mesh-in-process.ts'
import { within } from '../../support/within.ts'
import {
  add,
  choir,
  contextThatHangs,
  doubler,
  endsAtGate,
  events,
  gate,
  neverStarts,
  neverStartsAndHangs,
  raisesAfterStart,
  raisesBeforeStart,
  raisesInCleanUp,
  resetStage,
  SoldOut,
  stage,
  startedThenDone,
  startsTwice,
  ticker,
} from '../fixtures/stage.ts'

let mesh: InProcessMesh
let a: InProcessActor
let b: InProcessActor

beforeAll(async () => {
  mesh = await meshInProcess([stage])
  ;[a, b] = mesh.actors as [InProcessActor, InProcessActor]
})
afterAll(async () => await mesh[Symbol.asyncDispose]())
beforeEach(resetStage)

async function collect<T>(stream: AsyncIterable<T>): Promise<T[]> {
  const items: T[] = []
  for await (const item of stream) items.push(item)
  return items
}

/** The function over there runs: a cancel before that would leave it nothing to clean up. */
const begun = async (): Promise<unknown> => await eventually('it has begun', () => events.length === 1)

describe.each([
  ['another actor', () => a.portalTo(b)],
  ['the actor itself', () => a.portalTo(a)],
])('with %s', (_, portal) => {
  test('openContext resolves with the value of started(), then the stream and result follow', async () => {
    await using context = await portal().openContext(ticker, 3_000)
    expect(context.started).toBe('ticking')
    expect(await within('the stream', collect(context.stream()))).toHaveLength(3_000)
    expect(await context.result()).toBe('done')
    expect(await context.result()).toBe('done')
  })

  test('both sides send concurrently until the caller ends its stream', async () => {
    await using context = await portal().openContext(doubler)
    const stream = context.stream()
    const talking = (async () => {
      for (let i = 0; i < 3 * WINDOW_ITEMS; i++) await stream.send(i)
      stream.end()
    })()
    const doubled = await within('the answers', collect(stream))
    await talking
    expect(doubled).toEqual(Array.from({ length: 3 * WINDOW_ITEMS }, (__, i) => 2 * i))
    expect(await context.result()).toBe(3 * WINDOW_ITEMS)
  })

  test('tasks that share a context each keep their order', async () => {
    await using context = await portal().openContext(choir, 1_500)
    const lines = await within('the choir', collect(context.stream()))
    for (const voice of ['alto', 'tenor', 'bass'])
      expect(lines.filter(([who]) => who === voice).map(([, i]) => i)).toEqual(
        Array.from({ length: 1_500 }, (__, i) => i),
      )
    expect(lines).toHaveLength(4_500)
  })

  test('a function that returns right after started() delivers both values', async () => {
    for (let i = 0; i < 50; i++) {
      await using context = await portal().openContext(startedThenDone)
      expect(context.started).toEqual({ port: 7 })
      expect(await context.result()).toBe('at once')
    }
  })

  test('a function that returns before started() rejects openContext', async () => {
    const opening = portal().openContext(neverStarts)
    await expect(within('the context', opening)).rejects.toMatchObject({ code: 'NOT_STARTED' })
    await expect(opening).rejects.toThrow('stage#neverStarts ended before it called started()')
  })

  test('an error before started() rejects openContext', async () => {
    const opening = portal().openContext(raisesBeforeStart)
    await expect(within('the context', opening)).rejects.toMatchObject({ cause: expect.any(SoldOut) })
  })

  test('an error after started() rejects the result and the stream', async () => {
    await using context = await portal().openContext(raisesAfterStart)
    const reading = collect(context.stream())
    await expect(within('the result', context.result())).rejects.toMatchObject({ cause: expect.any(SoldOut) })
    await expect(within('the stream', reading)).rejects.toMatchObject({ cause: expect.any(SoldOut) })
  })

  test('a second started() throws', async () => {
    const opened = portal().openContext(startsTwice)
    const failure = opened.then(async (context) => await context.result())
    await expect(within('the context', failure)).rejects.toThrow('started already')
  })

  test('leaving a context cancels the remote function and waits for its clean-up', async () => {
    {
      await using context = await portal().openContext(contextThatHangs)
      expect(context.started).toBeUndefined()
      await begun()
    }
    expect(events).toEqual(['context began', 'context cleaned up: the caller'])
  })

  test('a scope that ends before started() cancels the remote function and waits for its clean-up', async () => {
    const { cancelled } = await within(
      'the scope',
      cancelScope(async (scope) => {
        void begun().then(() => scope.cancel())
        await portal().openContext(neverStartsAndHangs)
      }),
    )
    expect(cancelled).toBe(true)
    expect(events).toEqual(['unstarted began', expect.stringContaining('unstarted cleaned up')])
  })

  test('a scope that ends after started() cancels the result', async () => {
    const { cancelled } = await within(
      'the scope',
      cancelScope(async (scope) => {
        void begun().then(() => scope.cancel())
        await (await portal().openContext(contextThatHangs)).result()
      }),
    )
    expect(cancelled).toBe(true)
    expect(events).toEqual(['context began', expect.stringContaining('context cleaned up')])
  })
})

describe('backpressure', () => {
  test('a caller that does not read stops the function within the window, and delays no call', async () => {
    await using context = await a.portalTo(b).openContext(ticker, 1_000_000)
    expect(await within('a call', a.portalTo(b).run(add, 1, 2))).toBe(3)
    const iterator = context.stream()[Symbol.asyncIterator]()
    for (let i = 0; i < 3_000; i++) expect(await iterator.next()).toEqual({ done: false, value: i })
  })
})

describe('an unread failure', () => {
  test('is raised when the context is left', async () => {
    const leaving = (async () => {
      await using context = await a.portalTo(b).openContext(raisesAfterStart)
      await eventually('it has raised', async () => (await a.portalTo(b).run(add, 1, 1)) === 2)
      for (let i = 0; i < 20; i++) await a.portalTo(b).run(add, 1, 1)
      expect(context.started).toBeUndefined()
    })()
    await expect(within('the context', leaving)).rejects.toMatchObject({ cause: expect.any(SoldOut) })
  })

  test('in the function’s clean-up is raised when the context is left', async () => {
    const leaving = (async () => {
      await using context = await a.portalTo(b).openContext(raisesInCleanUp)
      expect(context.started).toBeUndefined()
    })()
    await expect(within('the context', leaving)).rejects.toMatchObject({ cause: { message: 'in clean-up' } })
  })

  test('is not raised again once the result or the stream has reported it', async () => {
    for (const read of ['result', 'stream'] as const) {
      const context = await a.portalTo(b).openContext(raisesAfterStart)
      const telling: Promise<unknown> = read === 'result' ? context.result() : collect(context.stream())
      await expect(within('what tells it', telling)).rejects.toMatchObject({ cause: expect.any(SoldOut) })
      await within('the disposal', context[Symbol.asyncDispose]())
    }
  })
})

describe('after the end', () => {
  test('items sent before the function returned stay readable after its result', async () => {
    await using context = await a.portalTo(b).openContext(ticker, 500)
    expect(await within('the result', context.result())).toBe('done')
    expect(await within('the stream', collect(context.stream()))).toHaveLength(500)
  })

  test('sending to a function that has returned is an error', async () => {
    await using context = await a.portalTo(b).openContext(startedThenDone)
    await context.result()
    const sending = (async () => await (context.stream() as { send(value: unknown): Promise<void> }).send(1))()
    await expect(sending).rejects.toMatchObject({ code: 'STREAM_CLOSED' })
  })

  test.each([
    { fails: false, size: 1, error: { code: 'STREAM_CLOSED' } },
    { fails: false, size: 3_000_000, error: { code: 'STREAM_CLOSED' } },
    { fails: true, size: 1, error: { cause: expect.any(SoldOut) } },
    { fails: true, size: 3_000_000, error: { cause: expect.any(SoldOut) } },
  ])('a half-sent item fails, and the items of the function stay: fails $fails, size $size', async (one) => {
    await using context = await a.portalTo(b).openContext(endsAtGate, one.fails, one.size)
    const stream = context.stream()
    const large = 'x'.repeat(3_000_000)
    const sends = Promise.allSettled([stream.send(large), stream.send('behind it')])
    gate.resolve()
    expect(await within('the sends', sends)).toMatchObject([{ reason: one.error }, { reason: one.error }])
    await expect(within('a later send', stream.send(large))).rejects.toMatchObject(one.error)
    expect((await stream.next()).value).toBe('first')
    expect((await stream.next()).value).toHaveLength(one.size)
    expect(await stream.next().catch((error: unknown) => error)).toMatchObject(one.fails ? one.error : { done: true })
    await eventually('no stream is open', () => [a, b].every(({ rpc }) => rpc.stats(true).streams.open === 0))
  })

  test('sending after end() is an error', async () => {
    await using context = await a.portalTo(b).openContext(doubler)
    const stream = context.stream()
    stream.end()
    await expect(stream.send(1)).rejects.toThrow('nothing can be sent after end()')
    expect(await context.result()).toBe(0)
  })
})
