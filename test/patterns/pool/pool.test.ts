import { getEventListeners } from 'node:events'
import { availableParallelism } from 'node:os'
import { PassThrough, Readable } from 'node:stream'
import { afterAll, beforeAll, beforeEach, describe, expect, expectTypeOf, test } from 'vitest'
import {
  ActorDied,
  BootFailed,
  Cancelled,
  cancelScope,
  DeadlineExceeded,
  findActors,
  openPool,
  type Pool,
  type PoolOptions,
  type PoolProgress,
  RemoteActorError,
  sleep,
  TaskFailed,
} from '../../../index.ts'
import { readVitals } from '../../../observe.ts'
import { currentRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import { fakeClock, openTestMesh, type TestMesh } from '../../../testing/index.ts'
import { eventually } from '../../support/eventually.ts'
import { watchLeftovers } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'
import { count, echo, hold, obey, seen, sum, tasks } from './fixtures/tasks.ts'

let mesh: TestMesh
let expectNothingLeft: () => Promise<void>
beforeAll(async () => {
  expectNothingLeft = watchLeftovers()
  mesh = await openTestMesh()
})
afterAll(async () => {
  await mesh[Symbol.asyncDispose]()
  await expectNothingLeft()
})
beforeEach(() => void Object.assign(seen, { started: [], ended: [], released: new Set() }))

async function withPool<T>(options: Partial<PoolOptions>, body: (pool: Pool) => T | Promise<T>): Promise<T> {
  return await mesh.act(async () => await openPool({ modules: [tasks], ...options }, body))
}

async function untilStarted(tasksStarted: number): Promise<void> {
  await eventually(`${tasksStarted} tasks have started`, () => seen.started.length === tasksStarted)
}

function numbers(length: number): number[] {
  return Array.from({ length }, (_, i) => i)
}

describe('openPool', () => {
  test('starts a worker for each core, reports its figures, and leaves nothing after the block', async () => {
    const ended = await withPool({ name: 'cores' }, async (pool) => {
      const result = pool.run(echo<string>, 'hi')
      expectTypeOf(result).toEqualTypeOf<Promise<string>>()
      expect(await result).toBe('hi')
      await expect(pool.run(obey, 'throw')).rejects.toThrow(RemoteActorError)
      await expect(pool.run(obey, 'cancelled')).rejects.toThrow(RemoteActorError)
      expect((await readVitals()).patterns).toEqual([
        {
          kind: 'pool',
          name: 'cores',
          workers: availableParallelism(),
          running: 0,
          queued: 0,
          succeeded: 1,
          failed: 2,
          retried: 0,
          replaced: 0,
        },
      ])
      return pool
    })
    expect(await mesh.act(() => findActors('cores'))).toEqual([])
    expect((await mesh.act(readVitals)).patterns).toEqual([])
    await expect(ended.run(echo, 1)).rejects.toThrow("pool 'cores' has ended")
    await expect(ended.map(echo, [1]).next()).rejects.toThrow("pool 'cores' has ended")
  })

  test('waits for tasks when the body returns, and closes unfinished maps and streams', async () => {
    const { last } = await withPool({ size: 1, concurrency: 2 }, async (pool) => {
      await pool.run(count, Infinity).next()
      await pool.map(obey, [1, 'hold'] as const).next()
      await untilStarted(1)
      return { last: pool.run(echo, 'last') }
    })
    expect(await last).toBe('last')
    expect(new Set(seen.ended)).toEqual(new Set(['count', 'hold']))
  })

  test('cancels running and queued tasks when the body throws', async () => {
    let outcomes: Promise<unknown>[] = []
    const opened = withPool({ size: 1 }, async (pool) => {
      outcomes = ['running', 'queued'].map(async (key) => await failureOf(pool.run(hold, key)))
      await untilStarted(1)
      throw new Error('the body failed')
    })
    await expect(opened).rejects.toThrow('the body failed')
    expect(await Promise.all(outcomes)).toEqual([expect.any(Cancelled), expect.any(Cancelled)])
    expect(seen.ended).toEqual(['running'])
  })

  test('grows to max while tasks wait, and shrinks to min after idleMs', async () => {
    await withPool({ size: { max: 2, idleMs: 20 } }, async (pool) => {
      expect(pool.workers).toEqual([])
      const held = numbers(3).map(async () => await pool.run(hold, 'a'))
      await untilStarted(2)
      seen.released.add('a')
      expect(new Set(await Promise.all(held)).size).toBe(2)
      await eventually('the workers have stopped', () => findActors('pool').length === 0)
      expect(await pool.run(echo, 1)).toBe(1)
    })
  })

  test('fails when its workers cannot start', async () => {
    const modules = [{ ...tasks, namespace: 'missing', url: new URL('./missing.ts', import.meta.url).href }]
    await expect(withPool({ modules, size: 2 }, () => {})).rejects.toThrow(BootFailed)
    const lazy = withPool(
      { modules, size: { max: 1 } },
      async (pool) => await Array.fromAsync(pool.mapSettled(echo, [1])),
    )
    await expect(lazy).rejects.toMatchObject({ code: 'NO_WORKER', cause: expect.any(BootFailed) })
  })

  test.each([
    [{ size: 0 }, /size must be/],
    [{ size: { min: 3, max: 2 } }, /size.min must not be above size.max/],
    [{ modules: [] }, /needs the modules/],
    [{ restart: 'permanent' }, /'restart' is not an option of openPool/],
    [{ on: 'host', startMethod: 'thread' }, /cannot be combined/],
  ])('rejects %j', async (options, message) => {
    await expect(withPool(options as PoolOptions, () => {})).rejects.toThrow(message)
  })
})

describe('pool.run', () => {
  test('streams results and arguments, and frees the worker when the reader leaves', async () => {
    await withPool({ size: 1 }, async (pool) => {
      for await (const n of pool.run(count, Infinity)) if (n === 2) break
      expect(seen.ended).toEqual(['count'])
      expect(await Array.fromAsync(pool.run(count, 3))).toEqual([0, 1, 2])
      expect(await pool.run(sum, Readable.from([1, 2, 3]))).toBe(6)
      await expect(Array.fromAsync(pool.with({ timeoutMs: 20 }).run(count, Infinity))).rejects.toThrow(DeadlineExceeded)
      await expect(pool.with({ retry: 'idempotent' }).run(count, 1).next()).rejects.toThrow('cannot be retried')
    })
  })

  test('adds one listener to a signal, however many tasks wait', async () => {
    await withPool({ size: 1 }, async (pool) => {
      const abort = new AbortController()
      const results = Array.from({ length: 50 }, (_, key) => pool.with({ signal: abort.signal }).run(hold, key))
      expect(getEventListeners(abort.signal, 'abort')).toHaveLength(1)
      abort.abort('enough')
      expect(await Promise.allSettled(results)).toEqual(results.map(() => ({ status: 'rejected', reason: 'enough' })))
      expect(getEventListeners(abort.signal, 'abort')).toEqual([])
    })
  })

  test('counts a timeout from the start of the task, and keeps a worker whose task obeys the cancel', async () => {
    await withPool({ size: 1 }, async (pool) => {
      using clock = fakeClock()
      const before = pool.workers
      const abort = new AbortController()
      const first = failureOf(pool.with({ timeoutMs: 200 }).run(hold, 'first'))
      const aborted = failureOf(pool.with({ signal: abort.signal }).run(hold, 'aborted'))
      const queued = pool.with({ timeoutMs: 100 }).run(echo, 'queued')
      await untilStarted(1)
      abort.abort('no longer needed')
      expect(await aborted).toBe('no longer needed')
      await clock.advance(200)
      expect(await first).toBeInstanceOf(DeadlineExceeded)
      expect(await queued).toBe('queued')
      expect(seen.started).toEqual(['first'])
      expect(pool.workers).toEqual(before)
    })
  })

  test('replaces a worker that an operator cancels, and retries only the idempotent task', async () => {
    await withPool({ size: 1, concurrency: 2 }, async (pool) => {
      const once = failureOf(pool.run(hold, 'once'))
      const again = pool.with({ retry: 'idempotent' }).run(hold, 'again')
      await untilStarted(2)
      const [worker] = findActors('pool')
      await worker!.cancelActor()
      expect(await once).toBeInstanceOf(ActorDied)
      seen.released.add('again')
      expect(await again).not.toBe(worker!.id)
      expect(seen.started).toEqual(['once', 'again', 'again'])
    })
  })

  test('waits ever longer to replace workers that die in their first task, until one finishes a task', async () => {
    await withPool({ size: 1, waitMs: 0 }, async (pool) => {
      using clock = fakeClock()
      const crash = async (): Promise<void> => {
        const outcome = failureOf(pool.run(hold, 'poison'))
        await untilStarted(seen.ended.length + 1)
        const { id } = pool.workers[0]!
        await findActors('pool')
          .find((worker) => worker.id === id)!
          .cancelActor()
        expect(await outcome).toBeInstanceOf(ActorDied)
      }
      await crash()
      for (const pauseMs of [250, 500]) {
        await crash()
        await clock.advance(pauseMs - 1)
        await eventually('no worker is starting', () => currentRuntime().children.list().length === 0)
        await clock.advance(1)
      }
      expect(await pool.run(echo, 'healthy')).toBe('healthy')
      await crash()
      await crash()
      expect(await pool.run(echo, 'without a pause')).toBe('without a pause')
    })
  })
})

describe('pool.map', () => {
  test('works past a slow input up to readAhead, keeps the order unless told otherwise, and reports progress', async () => {
    await withPool({ size: 2 }, async (pool) => {
      const inputs = ['hold' as const, ...numbers(30)]
      const unordered = pool.map(obey, inputs, { ordered: false })
      expect((await unordered.next()).value).toBe(0)
      await unordered[Symbol.asyncDispose]()

      const progress: PoolProgress[] = []
      const all = Array.fromAsync(pool.map(obey, inputs, { readAhead: 20, onProgress: (now) => progress.push(now) }))
      await eventually('the read-ahead is used up', () => progress.length >= 19)
      await pool.run(echo, 'after everything that was queued')
      expect(progress).toHaveLength(19)
      seen.released.add('hold')
      expect(await all).toEqual(inputs)
      expect(progress.at(-1)).toEqual({ done: 31, failed: 0, total: 31 })
    })
  })

  test('reads an endless source only as its results are read, and closes it', async () => {
    let read = 0
    async function* endless(): AsyncGenerator<number> {
      try {
        for (;;) yield read++
      } finally {
        seen.ended.push('source')
      }
    }
    await withPool({ size: 1 }, async (pool) => {
      const results = pool.map(echo, endless())
      await sleep(0)
      expect(read).toBe(0)
      for await (const n of results) {
        await pool.run(echo, 'a slow consumer')
        expect(read).toBeLessThanOrEqual(n + 3)
        if (n === 10) break
      }
      expect(seen.ended).toEqual(['source'])
    })
  })

  test('cancels the rest at the first error and names its index, while mapSettled carries on', async () => {
    await withPool({ size: 2 }, async (pool) => {
      const error = await failureOf(Array.fromAsync(pool.map(obey, ['hold', 1, 'throw'] as const)))
      expect(error).toBeInstanceOf(TaskFailed)
      expect(error).toMatchObject({
        index: 2,
        message: expect.stringMatching(/index 2.*bad input/),
        cause: expect.any(RemoteActorError),
      })
      expect(seen.ended).toEqual(['hold'])
      expect(await Array.fromAsync(pool.mapSettled(obey, ['throw', 7] as const))).toEqual([
        { status: 'rejected', index: 0, input: 'throw', reason: expect.any(RemoteActorError) },
        { status: 'fulfilled', index: 1, input: 7, value: 7 },
      ])
    })
  })

  test('ends with an error of its source, its signal or its scope', async () => {
    function* broken(): Generator<number> {
      yield 1
      throw new Error('the source broke')
    }
    await withPool({ size: 1 }, async (pool) => {
      const results = pool.map(echo, broken())
      expect((await results.next()).value).toBe(1)
      await expect(results.next()).rejects.toThrow('the source broke')

      const abort = new AbortController()
      const silent = new PassThrough()
      const waiting = failureOf(pool.map(echo, silent, { signal: abort.signal }).next())
      abort.abort('enough')
      expect(await waiting).toBe('enough')
      expect(silent.destroyed).toBe(true)

      const { cancelled } = await cancelScope(async (scope) => {
        void untilStarted(1).then(() => scope.cancel())
        await Array.fromAsync(pool.mapSettled(hold, ['a', 'b']))
      })
      expect({ cancelled, ended: seen.ended }).toEqual({ cancelled: true, ended: ['a'] })
      expect(() => pool.map(echo, 7 as never)).toThrow('pool.map takes an iterable')
      expect(() => pool.map(count, [1])).toThrow('is a stream')
    })
  })
})

describe('a pool on hosts', () => {
  const hostsOf = (pool: Pool): string =>
    pool.workers
      .map(({ hostingRoot }) => hostingRoot!.name)
      .toSorted()
      .join()

  test('moves a worker to a host that joins, and retries the tasks of a host that leaves', async () => {
    const first = await mesh.startActor('first', { allowSpawn: true, tags: ['gpu'] })
    await withPool({ size: 2, on: { where: { tags: ['gpu'] } } }, async (pool) => {
      expect(hostsOf(pool)).toBe('first,first')
      await mesh.startActor('second', { allowSpawn: true, tags: ['gpu'] })
      await eventually('each host has a worker', () => hostsOf(pool) === 'first,second')
      const results = Array.fromAsync(pool.map(hold, ['a', 'a'], { retry: 'idempotent' }))
      await untilStarted(2)
      await first.leave()
      await untilStarted(3)
      seen.released.add('a')
      expect(new Set(await results)).toEqual(new Set(pool.workers.map(({ id }) => id)))
      expect(hostsOf(pool)).toBe('second,second')
    })
  })

  test("waits for its first host, and takes its size from the host's cores", async () => {
    const size = withPool({ on: 'late' }, (pool) => pool.workers.length)
    await mesh.startActor('late', { allowSpawn: { maxActorsPerPeer: 1_024, maxActors: 1_024 } })
    expect(await size).toBe(availableParallelism())
  })

  test('runs with fewer workers when a host is full, and names the hosts when none matches', async () => {
    await mesh.startActor('small', { allowSpawn: { maxActors: 1 } })
    expect(await withPool({ on: 'small', size: 3 }, hostsOf)).toBe('small')
    await expect(withPool({ on: 'smal', waitMs: 10 }, () => {})).rejects.toThrow(
      /no hosting root named 'smal' among .*small/,
    )
  })
})
