// What a nursery does with the calls, streams and contexts that its code leaves open.
import { once } from 'node:events'
import { Readable } from 'node:stream'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import {
  broadcast,
  cancelScope,
  mapConcurrent,
  merge,
  openNursery,
  openPool,
  service,
  shield,
  topic,
  watchActors,
  workflow,
} from '../../index.ts'
import { eventually } from '../support/eventually.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { failureOf } from '../support/failure-of.ts'
import { book, desk, finished, gate, hold, holdLate, rows, running, seats, work } from './fixtures/desk.ts'
import { begun, logged, useDeskMesh } from './support/desk-mesh.ts'

expectNothingLeft()
const here = useDeskMesh()
const withPool = <T>(body: Parameters<typeof openPool<T>>[1]) => openPool({ modules: [desk], size: 1 }, body)

async function* delegate<T>(items: AsyncIterable<T>): AsyncGenerator<T> {
  yield* items
}

/** Lets a function go on once the body of the nursery has ended. */
function openLater(label: string): void {
  setTimeout(gate(label).resolve, 20)
}

describe('a nursery waits for a forgotten call', () => {
  const ways: [string, (use: (call: () => unknown) => Promise<void>) => Promise<void>][] = [
    ['of a portal', (use) => use(() => here.portal.run(work, 'w'))],
    ['by id, with a retry', (use) => use(() => here.portal.with({ retry: 'idempotent' }).call('desk#work', 'w'))],
    ['of a service', (use) => use(() => service('desks').run(work, 'w'))],
    ['of a broadcast', (use) => use(() => broadcast('clerk', work, 'w'))],
    ['of an entity', (use) => use(() => seats.get('7A').run(book, 'w'))],
    ['under a shield', (use) => use(() => shield(60_000, () => here.portal.run(work, 'w')))],
    ['of an outer pool', (use) => withPool((pool) => use(() => pool.run(work, 'w')))],
  ]
  test.each(ways)('%s', async (_, way) => {
    await here.mesh.act(() =>
      way(async (call) => {
        await openNursery(() => {
          void call()
          void begun('w').then(() => openLater('w'))
        })
        expect([...finished]).toEqual(['w'])
      }),
    )
    expect(here.lines).toEqual([])
  })

  test('and names it if that takes long, and logs its failure', async () => {
    const ended = here.mesh.act(() =>
      openNursery(async function lookUp() {
        gate('winner').resolve()
        return await Promise.any([here.portal.run(work, 'winner'), here.portal.run(work, 'loser')])
      }),
    )
    await logged(here, /nursery 'lookUp' of test has ended, but it is still calling desk#work in clerk/, 10_000)
    gate('loser').reject(new RangeError('the replica is stale'))
    expect(await ended).toBe('winner')
    await logged(here, /desk#work in clerk has failed .* the replica is stale/)
  })

  test('until it is cancelled', async () => {
    await here.mesh.act(() =>
      cancelScope(async (scope) => {
        void begun('w').then(() => scope.cancel())
        await openNursery(() => void here.portal.run(work, 'w').catch(() => {}))
      }),
    )
    expect([...running, ...finished]).toEqual([])
  })
})

test('a nursery waits for the forgotten changes of a workflow', async () => {
  const orders = workflow(import.meta, 'desk-order', async () => {})
  await here.mesh.startActor('replica', { modules: [orders] })
  for (const change of [() => orders.pause(), () => orders.resume(), () => orders.get('1').retry()]) {
    let hasEnded = false
    await here.mesh.act(() =>
      openNursery(() => {
        void Promise.allSettled([change()]).then(() => {
          hasEnded = true
        })
      }),
    )
    await nextTurn()
    expect(hasEnded).toBe(true)
  }
})

test("a failure waits for a sibling's clean-up, and logs the error that Promise.all drops", async () => {
  const failing = here.mesh.act(() =>
    openNursery(async () => {
      const both = Promise.all([here.portal.run(work, 'first'), here.portal.run(work, 'second', 'failing')])
      await begun('first', 'second')
      gate('first').reject(new RangeError('no seat'))
      await both.finally(() => openLater('second clean-up'))
    }),
  )
  expect(await failureOf(failing)).toMatchObject({ cause: { message: 'no seat' } })
  expect([...running]).toEqual([])
  expect(here.lines).toEqual([expect.stringContaining('second could not commit')])
})

describe('a nursery closes a stream that is left, and a later read names the nursery', () => {
  type Stream = AsyncIterator<number>
  const ways: [string, (use: (open: () => Stream) => Promise<void>) => Promise<void>][] = [
    ['of a portal', (use) => use(() => here.portal.run(rows, 'r'))],
    ['of a service', (use) => use(() => service('desks').run(rows, 'r'))],
    ['of an outer pool', (use) => withPool((pool) => use(() => pool.run(rows, 'r')))],
    ['behind an operator', (use) => use(() => merge(here.portal.run(rows, 'r')))],
  ]
  test.each(ways)('%s', async (_, way) => {
    await here.mesh.act(() =>
      way(async (open) => {
        let stream!: Stream
        await openNursery(async function peek() {
          stream = open()
          await stream.next()
        })
        expect([...running]).toEqual([])
        const message = expect.stringMatching(/nursery 'peek' of test has ended: .*return it/) as string
        expect(await failureOf(stream.next())).toMatchObject({ code: 'STREAM_CLOSED', message })
      }),
    )
    expect(here.lines).toEqual([])
  })
})

test('a nursery logs the error of a stream that it closes', async () => {
  gate('r clean-up').resolve()
  await here.mesh.act(() =>
    openNursery(async () => {
      await here.portal.run(rows, 'r', 'failing').next()
    }),
  )
  expect(here.lines).toEqual([expect.stringMatching(/stream of desk#rows in clerk.*r could not commit/)])
})

test('a nursery closes the contexts that are left, also one that is still opening', async () => {
  let result!: () => Promise<unknown>
  await here.mesh.act(() =>
    openNursery(async () => {
      const context = await here.portal.openContext(hold, 'open')
      await context.stream()[Symbol.asyncIterator]().next()
      result = () => context.result()
      void here.portal.openContext(hold, 'opening')
    }),
  )
  expect([...running]).toEqual([])
  expect(await failureOf(result())).toMatchObject({ code: 'STREAM_CLOSED' })
  expect(here.lines).toEqual([])
})

test('a cancelled nursery waits for a context that opens in spite of the cancel', async () => {
  await here.mesh.act(() =>
    openNursery(async (nursery) => {
      const opening = here.portal.openContext(holdLate, 'c')
      await begun('c')
      void opening.then(() => openLater('c clean-up'))
      nursery.cancel()
    }),
  )
  expect([...running]).toEqual([])
})

test('what a nursery returns goes on, and ends with the enclosing nursery', async () => {
  await here.mesh.act(() =>
    openNursery(async () => {
      const { streams, call, context, subscription } = await openNursery(async () => ({
        streams: [here.portal.run(rows, 'plain'), merge(here.portal.run(rows, 'merged'))],
        subscription: here.portal.run(rows, 'shared').subscribe(),
        call: here.portal.run(work, 'call'),
        context: await here.portal.openContext(hold, 'context'),
      }))
      await begun('plain', 'merged', 'shared', 'call', 'context')
      for (const stream of [...streams, subscription]) expect(await stream.next()).toEqual({ done: false, value: 0 })
      await context.stream().send('still there')
      await subscription.return()
      gate('call').resolve()
      expect(await call).toBe('call')
    }),
  )
  expect([...running]).toEqual([])
  expect(here.lines).toEqual([])
})

describe('a nursery does not wait for a call that it returns', () => {
  const ways: [string, () => Promise<unknown>, number][] = [
    ['of an entity', () => seats.get('7A').run(book, 'w'), 0],
    ['of a service, by id', () => service('desks').call('desk#work', 'w'), 0],
    ['and warns if it cannot tell which call that is', () => here.portal.run(work, 'w').then(String), 1],
  ]
  test.each(ways)('%s', async (_, call, warnings) => {
    await here.mesh.act(async () => {
      const { pending } = await openNursery(() => ({ pending: call(), table: Array.from({ length: 50_000 }, Object) }))
      gate('w').resolve()
      await pending
    })
    expect([...finished]).toEqual(['w'])
    expect(here.lines).toHaveLength(warnings)
  })

  test('inside an operator', async () => {
    await here.mesh.act(async () => {
      const labels = await openNursery(async () => {
        const map = mapConcurrent(['quick', 'w'], (label) => here.portal.run(work, label), { concurrency: 2 })
        gate('quick').resolve()
        await map.next()
        return map
      })
      gate('w').resolve()
      expect(await Array.fromAsync(labels)).toEqual(['w'])
    })
    expect(here.lines).toEqual([])
  })
})

test('a stream goes on behind a Node stream that the nursery returns', async () => {
  const readable = await here.mesh.act(() => openNursery(() => Readable.from(here.portal.run(rows, 'r'))))
  gate('r').resolve()
  expect(await readable.toArray()).toEqual([0, 1, 2])
  expect(here.lines).toEqual([])
})

test.each<[string, (lines: AsyncIterable<number>) => AsyncIterable<number>]>([
  ['Node', (lines) => Readable.from(lines)],
  ['web', (lines) => ReadableStream.from(lines)],
])('a returned %s stream may read a stream later, and keeps no other producer once it has ended', async (_, wrap) => {
  await here.mesh.act(async () => {
    const download = await openNursery(async () => {
      await here.portal.run(rows, 'peeked').next()
      const rest = here.portal.run(rows, 'rest')
      await rest.next()
      return wrap(delegate(rest))
    })
    expect(here.lines).toEqual([expect.stringContaining('the stream of desk#rows in clerk (2 times) is still in use')])
    gate('rest').resolve()
    expect(await Array.fromAsync(download)).toEqual([1, 2])
    await eventually('the other producer has ended', () => running.size === 0)
  })
})

test('the only stream is not kept in silence for a download that is not reading it', async () => {
  await here.mesh.act(async () => {
    const download = await openNursery(async () => Readable.from([await here.portal.run(rows, 'r').next()]))
    expect(here.lines).toHaveLength(1)
    download.destroy()
    await eventually('the producer has ended', () => running.size === 0)
  })
})

test('the end of a download closes no stream that is read meanwhile, or has never been read', async () => {
  await here.mesh.act(async () => {
    const { download, take } = await openNursery(async () => {
      const streams = [here.portal.run(rows, 'r'), here.portal.run(rows, 'r')] as const
      await streams[0].next()
      return { download: Readable.from(['a']), take: () => streams }
    })
    const [started, unread] = take()
    gate('r').resolve()
    await started.next()
    await Promise.all([once(download, 'close'), download.toArray()])
    await nextTurn()
    expect([await Array.fromAsync(started), await Array.fromAsync(unread)]).toEqual([[2], [0, 1, 2]])
  })
})

test("a returned cache hides no stream, and its promises do not stand for the nursery's calls", async () => {
  const cache = new Map(Array.from({ length: 30_000 }, (_, n) => [n, Promise.resolve(n)]))
  await here.mesh.act(async () => {
    const { out } = await openNursery(() => {
      void here.portal.run(work, 'w')
      openLater('w')
      return { cache, out: { stream: here.portal.run(rows, 'r') } }
    })
    expect([...finished, ...here.lines]).toEqual(['w'])
    expect(await out.stream.next()).toEqual({ done: false, value: 0 })
    await out.stream.return()
  })
})

test('streams in a returned Map or Set go on', async () => {
  await here.mesh.act(async () => {
    const { byName, all } = await openNursery(() => ({
      byName: new Map([['r', { stream: here.portal.run(rows, 'r') }]]),
      all: new Set([here.portal.run(rows, 'r')]),
    }))
    gate('r').resolve()
    for (const stream of [byName.get('r')!.stream, ...all]) expect(await Array.fromAsync(stream)).toEqual([0, 1, 2])
  })
  expect(here.lines).toEqual([])
})

test('a context goes on while a loop handles its first message', async () => {
  const handling = Promise.withResolvers<void>()
  await here.mesh.act(() =>
    openNursery(async () => {
      const context = await here.portal.openContext(hold, 'c')
      void (async () => {
        for await (const _ of context.stream()) {
          handling.resolve()
          await gate('c').promise
        }
      })()
      await handling.promise
    }),
  )
  expect([...running]).toEqual(['c'])
  expect(here.lines).toEqual([expect.stringContaining('the context of desk#hold in clerk is still in use')])
  gate('c').resolve()
})

test('a stream that a loop is reading goes on, with a warning', async () => {
  const read: number[] = []
  const loop = async (stream: AsyncIterable<number>): Promise<void> => {
    for await (const row of stream) {
      read.push(row)
      await gate('body').promise
    }
  }
  let reading!: Promise<void>
  await here.mesh.act(() =>
    openNursery(async () => {
      reading = loop(here.portal.run(rows, 'r'))
      while (read.length === 0) await nextTurn()
    }),
  )
  expect(here.lines).toEqual([expect.stringContaining('the stream of desk#rows in clerk is still in use')])
  gate('body').resolve()
  gate('r').resolve()
  await reading
  expect(read).toEqual([0, 1, 2])
})

test('subscriptions and watchers go on in silence, and are cancelled with the enclosing block', async () => {
  const left: AsyncIterator<unknown>[] = []
  await here.mesh.act(async () => {
    await cancelScope(async (scope) => {
      await openNursery(async () => {
        left.push(await topic('news').subscribe(), watchActors('late'), seats.get('7A').watch())
        await left[2]!.next()
      })
      await topic('news').publish('extra')
      await here.mesh.startActor('late')
      gate('w').resolve()
      await seats.get('7A').run(book, 'w')
      for (const stream of left) expect(await stream.next()).toMatchObject({ done: false })
      scope.cancel()
    })
    for (const stream of left) expect(await failureOf(stream.next())).toMatchObject({ code: 'CANCELLED' })
  })
  expect(here.lines).toEqual([])
})

test('an inner nursery that nobody awaits goes on with a warning, and is awaited after a cancel', async () => {
  await here.mesh.act(() =>
    openNursery(async (outer) => {
      await openNursery(async () => {
        openNursery(() => here.portal.run(work, 'w', 'slow')).catch(() => {})
        await begun('w')
      })
      expect(here.lines).toEqual([expect.stringContaining('(with calling desk#work in clerk) is still in use')])
      outer.cancel()
      openLater('w clean-up')
    }),
  )
  expect([...running]).toEqual([])
})
