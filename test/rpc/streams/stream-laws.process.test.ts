// One table of laws for every kind of stream. Above all, a stream never looks complete when it is not.
import { describe, expect, test } from 'vitest'
import {
  batch,
  cancelScope,
  type CancelScopeHandle,
  fanOut,
  mapConcurrent,
  merge,
  moveOnAfter,
  openPool,
  service,
  share,
  sleep,
  topic,
  watchActors,
} from '../../../index.ts'
import { MAX_WAITERS } from '../../../node/async/wait-queue.ts'
import { book, desk, double, gate, rows, running, seats, sendRows } from '../../nursery/fixtures/desk.ts'
import { useDeskMesh } from '../../nursery/support/desk-mesh.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'

expectNothingLeft()
const here = useDeskMesh()

type Stream = AsyncIterableIterator<unknown>
type Use = (stream: Stream) => Promise<void>

/** A stream that has one item at once, and a second after `release`. */
interface Kind {
  readonly name: string
  readonly open: (use: Use) => Promise<void>
  /** Its source waits at this gate, and fails if that is rejected. */
  readonly gate?: string
  readonly release?: () => unknown
  readonly second?: unknown
  /** A context stays open, and throws its failure at each read. */
  readonly isContext?: boolean
  /** A subscription does not wait for the source that it shares. */
  readonly isShared?: boolean
}

const withPool = <T>(body: Parameters<typeof openPool<T>>[1]) => openPool({ modules: [desk], size: 1 }, body)
const remoteRows = () => here.portal.run(rows, 'r')
const sharedRows = share(remoteRows)
const news = topic<number>('news')

const kinds: Kind[] = [
  { name: 'a portal', gate: 'r', open: (use) => use(remoteRows()) },
  { name: 'a service', gate: 'r', open: (use) => use(service('desks').run(rows, 'r')) },
  { name: 'a pool', gate: 'r', open: (use) => withPool((pool) => use(pool.run(rows, 'r'))) },
  { name: 'pool.map', gate: 'double', open: (use) => withPool((pool) => use(pool.map(double, [0, 1]))) },
  { name: 'merge', gate: 'r', open: (use) => use(merge(remoteRows())) },
  { name: 'batch', gate: 'r', second: [1], open: (use) => use(batch(remoteRows(), { size: 1 })) },
  { name: 'two operators', gate: 'r', second: [1], open: (use) => use(batch(merge(remoteRows()), { size: 1 })) },
  { name: 'mapConcurrent', gate: 'double', open: (use) => use(mapConcurrent([0, 1], double, { concurrency: 2 })) },
  { name: 'fanOut', gate: 'r', isShared: true, open: (use) => use(fanOut(remoteRows()).subscribe()) },
  { name: 'subscribe()', gate: 'r', isShared: true, open: (use) => use(remoteRows().subscribe()) },
  { name: 'share', gate: 'r', isShared: true, open: (use) => use(sharedRows.subscribe()) },
  {
    name: 'a topic',
    release: () => news.publish(1),
    open: async (use) => {
      const subscription = await news.subscribe()
      await news.publish(0)
      await use(subscription)
    },
  },
  {
    name: 'a context',
    gate: 'r',
    isContext: true,
    open: async (use) => {
      const context = await here.portal.openContext(sendRows, 'r')
      await use(Object.assign(context.stream() as never, { return: context[Symbol.asyncDispose] }))
    },
  },
  {
    name: 'watchActors',
    release: () => here.mesh.startActor('clerk'),
    second: expect.objectContaining({ type: 'up' }),
    open: (use) => use(watchActors('clerk')),
  },
  {
    name: "an entity's watch",
    release: async () => {
      gate('w').resolve()
      await seats.get('7A').run(book, 'w')
    },
    open: (use) => use(seats.get('7A').watch()),
  },
]

describe.each(kinds)('the stream of $name', (kind) => {
  const { second = 1, release = () => gate(kind.gate!).resolve(), isContext = false } = kind
  const check = (use: Use): Promise<void> => here.mesh.act(() => kind.open(use))
  const expectSecond = async (stream: Stream): Promise<void> => {
    await release()
    expect(await stream.next()).toEqual({ done: false, value: second })
    await stream.return!()
  }

  test('goes on after cancelled reads, and loses no item', () =>
    check(async (stream) => {
      // The first of these may end before the stream has opened.
      while ((await moveOnAfter(0, () => stream.next())).cancelled);
      for (const ms of [0, 5]) expect(await moveOnAfter(ms, () => stream.next())).toMatchObject({ cancelled: true })
      await expectSecond(stream)
    }))

  test('gives no item to a read that begins cancelled', () =>
    check(async (stream) => {
      await stream.next()
      await release()
      const readCancelled = () =>
        cancelScope((scope) => {
          scope.cancel()
          return stream.next()
        })
      for (let n = 0; n < 20; n++) expect(await readCancelled()).toMatchObject({ cancelled: true })
      expect(await stream.next()).toEqual({ done: false, value: second })
      await stream.return!()
    }))

  test('answers waiting reads in their order, past one that is cancelled', () =>
    check(async (stream) => {
      const first = stream.next()
      const cancelled = cancelScope(async (scope) => {
        const read = stream.next()
        scope.cancel()
        await read
      })
      const last = stream.next()
      await Promise.all([first, cancelled])
      await release()
      expect(await last).toEqual({ done: false, value: second })
      await stream.return!()
    }))

  test.each(['a read', 'its body'])('is closed, unless it is a context, by a loop that is cancelled in %s', (where) =>
    check(async (stream) => {
      await cancelScope(async (scope) => {
        for await (const _item of stream) {
          setTimeout(() => scope.cancel(), 5)
          if (where === 'its body') await sleep(Infinity)
        }
      })
      if (isContext) return await expectSecond(stream)
      if (kind.isShared === true) await eventually('the source has ended', () => running.size === 0)
      expect([...running]).toEqual([])
      for (const read of [1, 2])
        expect(await failureOf(stream.next()), `read ${read}`).toMatchObject({ code: 'STREAM_CLOSED' })
    }),
  )

  test('is left quietly by a break', () =>
    check(async (stream) => {
      for await (const _item of stream) break
      if (isContext) return await expectSecond(stream)
      expect(await stream.next()).toMatchObject({ done: true })
      expect([...running, ...here.lines]).toEqual([])
    }))
})

test.each(kinds.filter(({ isContext }) => isContext !== true))('return() ends the waiting reads of $name', ({ open }) =>
  here.mesh.act(() =>
    open(async (stream) => {
      await stream.next()
      const reads = [stream.next(), stream.next()]
      await stream.return!()
      expect(await Promise.all(reads)).toMatchObject([{ done: true }, { done: true }])
      expect([...running, ...here.lines]).toEqual([])
    }),
  ),
)

test.each(kinds.filter((kind) => kind.gate !== undefined))(
  'the stream of $name throws its failure, and is then done unless it is a context',
  (kind) =>
    here.mesh.act(() =>
      kind.open(async (stream) => {
        await stream.next()
        gate(kind.gate!).reject(new RangeError('broken'))
        const failure = await failureOf(stream.next())
        expect(String(failure)).toContain('broken')
        expect(await stream.next().catch((error: unknown) => error)).toEqual(kind.isContext ? failure : { done: true })
        await stream.return!()
        expect(here.lines).toEqual([])
      }),
    ),
)

test.each(kinds.filter(({ name }) => !name.includes('pool')))(
  'the stream of $name keeps throwing after the block that opened it was cancelled',
  ({ open }) =>
    here.mesh.act(async () => {
      let left!: Stream
      await cancelScope((scope) =>
        open(async (stream) => {
          left = stream
          await stream.next()
          scope.cancel()
        }),
      )
      for (const read of [1, 2])
        expect(await failureOf(left.next()), `read ${read}`).toMatchObject({ code: 'CANCELLED' })
    }),
)

describe.each<[string, () => Stream]>([
  ['a portal', () => here.portal.run(rows, 'r', 'failing')],
  ['a service', () => service('desks').run(rows, 'r', 'failing')],
  ['merge', () => merge(here.portal.run(rows, 'r', 'failing'))],
])('the stream of %s whose clean-up fails', (_, open) => {
  test("throws that once, with the reader's line", () =>
    here.mesh.act(async () => {
      const stream = open()
      gate('r clean-up').resolve()
      const readAll = async (scope: CancelScopeHandle) => {
        for await (const _item of stream) setTimeout(() => scope.cancel(), 5)
      }
      expect(await failureOf(cancelScope(readAll))).toMatchObject({ stack: expect.stringMatching(/commit[^]*readAll/) })
      expect(await failureOf(stream.next())).toMatchObject({ code: 'STREAM_CLOSED' })
    }))
})

test('a stream bounds its waiting reads', () =>
  here.mesh.act(async () => {
    const stream = remoteRows()
    await stream.next()
    const reads = Array.from({ length: MAX_WAITERS }, () => stream.next())
    expect(await failureOf(stream.next())).toMatchObject({ code: 'INVALID_ARGUMENT' })
    await stream.return()
    expect((await Promise.all(reads)).every(({ done }) => done)).toBe(true)
  }))

describe.each([
  ['a portal', remoteRows],
  ['a service', () => service('desks').run(rows, 'r')],
])('an observer of the stream of %s', (_, open) => {
  test('gets the items and the end, as does a second one', () =>
    here.mesh.act(async () => {
      const seen: unknown[] = []
      const { promise, resolve, reject } = Promise.withResolvers<void>()
      const stream = open()
      stream.subscribe((row) => seen.push(String(row)))
      stream.subscribe({ next: (row) => seen.push(row), error: reject, complete: resolve })
      gate('r').resolve()
      await promise
      expect(seen).toEqual(['0', 0, '1', 1, '2', 2])
    }))

  test('ends a quiet producer when it unsubscribes', () =>
    here.mesh.act(async () => {
      const { promise, resolve } = Promise.withResolvers()
      const subscription = open().subscribe({ next: resolve })
      await promise
      subscription.unsubscribe()
      await eventually('the producer has ended', () => running.size === 0)
      expect(here.lines).toEqual([])
    }))

  test('has a failure logged that it does not take', () =>
    here.mesh.act(async () => {
      open().subscribe(() => gate('r').reject(new RangeError('broken')))
      await eventually('it is logged', () => here.lines.join().includes('broken'))
    }))
})

test('a subscription keeps throwing after its loop or its source was cancelled', async () => {
  const [ofLoop, ofSource] = await here.mesh.act(async () => {
    const looped = here.portal.run(rows, 'loop').subscribe()
    await cancelScope(async (scope) => {
      for await (const _item of looped) {
        scope.cancel()
        await sleep(Infinity)
      }
    })
    const { value } = await cancelScope((scope) => {
      const subscription = here.portal.run(rows, 'source').subscribe()
      scope.cancel()
      return subscription
    })
    return [looped, value!]
  })
  for (const read of [1, 2]) {
    expect(await failureOf(ofLoop.next()), `read ${read}`).toMatchObject({ code: 'STREAM_CLOSED' })
    expect(await failureOf(ofSource.next()), `read ${read}`).toMatchObject({ code: 'CANCELLED' })
  }
})
