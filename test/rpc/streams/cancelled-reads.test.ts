// A stream never looks complete when it is not.
import { describe, expect, test } from 'vitest'
import {
  batch,
  cancelScope,
  mapConcurrent,
  merge,
  moveOnAfter,
  openPool,
  service,
  sleep,
  watchActors,
} from '../../../index.ts'
import { book, desk, double, gate, rows, running, seats } from '../../nursery/fixtures/desk.ts'
import { useDeskMesh } from '../../nursery/support/desk-mesh.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'

expectNothingLeft()
const here = useDeskMesh()

/** It has one item at once, and a second after `release`. */
type Use = (stream: AsyncIterableIterator<unknown>, release: () => unknown) => Promise<void>
const withPool = <T>(body: Parameters<typeof openPool<T>>[1]) => openPool({ modules: [desk], size: 1 }, body)
const releaseRows = (): void => gate('r').resolve()

const streams: [string, (use: Use) => Promise<void>, unknown][] = [
  ['a portal', (use) => use(here.portal.run(rows, 'r'), releaseRows), 1],
  ['a service', (use) => use(service('desks').run(rows, 'r'), releaseRows), 1],
  ['a pool', (use) => withPool((pool) => use(pool.run(rows, 'r'), releaseRows)), 1],
  ['pool.map', (use) => withPool((pool) => use(pool.map(double, [0, 1]), gate('double').resolve)), 1],
  ['merge', (use) => use(merge(here.portal.run(rows, 'r')), releaseRows), 1],
  ['batch', (use) => use(batch(here.portal.run(rows, 'r'), { size: 1 }), releaseRows), [1]],
  ['two operators', (use) => use(batch(merge(here.portal.run(rows, 'r')), { size: 1 }), releaseRows), [1]],
  ['mapConcurrent', (use) => use(mapConcurrent([0, 1], double, { concurrency: 2 }), gate('double').resolve), 1],
  [
    'watchActors',
    (use) => use(watchActors('clerk'), () => here.mesh.startActor('clerk')),
    expect.objectContaining({ type: 'up' }),
  ],
  [
    "an entity's watch",
    (use) =>
      use(seats.get('7A').watch(), async () => {
        gate('w').resolve()
        await seats.get('7A').run(book, 'w')
      }),
    1,
  ],
]

describe.each(streams)('the stream of %s', (_, open, second) => {
  const check = (use: Use): Promise<void> => here.mesh.act(() => open(use))

  test('goes on after cancelled reads, and loses no item', () =>
    check(async (stream, release) => {
      // The first of these may end before the stream has opened.
      while ((await moveOnAfter(0, () => stream.next())).cancelled);
      for (const ms of [0, 5]) expect(await moveOnAfter(ms, () => stream.next())).toMatchObject({ cancelled: true })
      await release()
      expect(await stream.next()).toEqual({ done: false, value: second })
      await stream.return!()
    }))

  test('is left quietly by a break', () =>
    check(async (stream) => {
      for await (const _item of stream) break
      expect(await stream.next()).toMatchObject({ done: true })
      expect([...running, ...here.lines]).toEqual([])
    }))

  test.each(['a read', 'its body'])('is closed by a loop that is cancelled in %s, and later reads throw', (where) =>
    check(async (stream) => {
      await cancelScope(async (scope) => {
        for await (const _item of stream) {
          setTimeout(() => scope.cancel(), 5)
          if (where === 'its body') await sleep(Infinity)
        }
      })
      expect([...running]).toEqual([])
      for (const read of [1, 2])
        expect(await failureOf(stream.next()), `read ${read}`).toMatchObject({ code: 'STREAM_CLOSED' })
    }),
  )
})

test.each(streams.filter(([name]) => !name.includes('pool')))(
  'the stream of %s keeps throwing after the block that opened it was cancelled',
  (_, open) =>
    here.mesh.act(async () => {
      let left!: AsyncIterator<unknown>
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
