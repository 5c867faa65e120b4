import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import {
  ActorDied,
  DeadlineExceeded,
  findActors,
  InvalidArgument,
  openPool,
  type Pool,
  type PoolOptions,
  run,
} from '../../../index.ts'
import { readVitals } from '../../../observe.ts'
import { POOL_RECALL_MS } from '../../../patterns/pool/worker-call.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { deadline } from '../../support/headroom.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { chunks, count, echo, hold, type Job, pop, tasks, work, workAsStream, workerId } from './fixtures/tasks.ts'

const folder = useRuntimeDir()
expectNothingLeft()

const ALL = Array.from({ length: 100 }, (_, n) => n)

/** Opens a pool that has learnt that `work` is tiny, so that the next tasks go out in a batch. */
async function withBatchingPool(options: Partial<PoolOptions>, body: (pool: Pool) => Promise<void>): Promise<void> {
  const callsMade = async (): Promise<number> => (await readVitals()).stats.made.succeeded
  await run(() =>
    openPool({ modules: [tasks], ...options }, async (pool) => {
      await eventually('tasks share calls', async () => {
        const before = await callsMade()
        await Promise.all(ALL.map((n) => pool.run(work, { n })))
        return (await callsMade()) - before < 5 * pool.workers.length
      })
      await body(pool)
    }),
  )
}

function jobs(special: Record<number, Partial<Job>>): Job[] {
  return ALL.map((n) => ({ n, log: join(folder.path, 'runs'), ...special[n] }))
}

function runs(): number[] {
  return readFileSync(join(folder.path, 'runs'), 'utf8')
    .trim()
    .split('\n')
    .map(Number)
    .toSorted((a, b) => a - b)
}

async function outcomes(pool: Pool, inputs: Job[]): Promise<unknown[]> {
  return await Array.fromAsync(pool.mapSettled(work, inputs), (one) =>
    one.status === 'fulfilled' ? one.value : one.reason,
  )
}

test('short tasks finish, once each, while a task of their batch blocks its worker', async () => {
  await withBatchingPool({ size: 2, startMethod: 'warm' }, async (pool) => {
    const until = join(folder.path, 'go')
    // The idle worker must get the tasks without the help of the batch's timer.
    const start = setTimeout
    using _ = vi
      .spyOn(globalThis, 'setTimeout')
      .mockImplementation((due, ms, ...args) => start(due, ms === POOL_RECALL_MS ? 600_000 : ms, ...args))
    const results = jobs({ 5: { act: 'block', until } }).map((job) => pool.run(work, job))
    expect(await Promise.all(results.toSpliced(5, 1))).toEqual(ALL.toSpliced(5, 1))
    writeFileSync(until, '')
    expect(await results[5]).toBe(5)
  })
  expect(runs()).toEqual(ALL)
})

test('a task that kills its worker fails alone, and runs three times only if it is idempotent', async () => {
  await withBatchingPool({ size: 1 }, async (pool) => {
    const inputs = jobs({ 5: { act: 'die' } })
    expect(await outcomes(pool, inputs)).toEqual(ALL.with(5, expect.any(ActorDied)))
    expect(runs()).toEqual(ALL)
    await expect(pool.with({ retry: 'idempotent' }).run(work, { ...inputs[5]!, n: 100 })).rejects.toThrow(/SIGKILL/)
    expect(runs()).toEqual([...ALL, 100, 100, 100])
    expect((await readVitals()).patterns).toMatchObject([{ failed: 2, retried: 2, replaced: 4 }])
  })
})

test.each([
  { startMethod: 'process', concurrency: 1 },
  { startMethod: 'thread', concurrency: 4 },
] as const)('tasks that a crashing worker has not started run elsewhere, once each: %j', async (options) => {
  await run(() =>
    openPool({ modules: [tasks], size: 1, ...options }, async (pool) => {
      const inputs = jobs({ 0: { act: 'reject' }, 50: { act: 'reject' } })
      expect(await outcomes(pool, inputs)).toEqual(ALL)
      const crashing = pool.run(work, { ...inputs[0]!, n: 100 })
      const streamed = Array.fromAsync(pool.run(workAsStream, { ...inputs[1]!, n: 101 }))
      expect(await Promise.all([crashing, streamed])).toEqual([100, [101]])
    }),
  )
  expect(runs()).toEqual([...ALL, 100, 101])
})

test.each(['process', 'thread'] as const)(
  'a task that blocks past its timeout costs only its %s',
  async (startMethod) => {
    await withBatchingPool({ size: 1, startMethod, graceMs: 50 }, async (pool) => {
      const before = pool.workers
      // The other 99 tasks have this timeout too, so it must outlast a stall of the worker.
      const limited = pool.with({ timeoutMs: deadline(1_500), retry: 'idempotent' })
      expect(await outcomes(limited, jobs({ 5: { act: 'block' } }))).toEqual(ALL.with(5, expect.any(DeadlineExceeded)))
      expect(pool.workers).not.toEqual(before)
    })
    expect(runs()).toEqual(ALL)
  },
)

test('a timeout leaves out the time in which the caller was blocked, and still ends a task that overruns', async () => {
  await run(() =>
    openPool({ modules: [tasks], size: 1, concurrency: 4 }, async (pool) => {
      const timeout = deadline(400)
      const limited = pool.with({ timeoutMs: timeout })
      const outcomes = Promise.all([
        limited.run(work, { n: 1 }),
        limited.run(work, { n: 2, act: 'large' }).then((text) => (text as string).length),
        Array.fromAsync(limited.run(count, 3)),
        limited.run(hold, 'for ever').catch((error: unknown) => error),
      ])
      await new Promise(setImmediate)
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, timeout + 100)
      expect(await outcomes).toEqual([1, 1_000_000, [0, 1, 2], expect.any(DeadlineExceeded)])
    }),
  )
})

test('tasks of one batch share no errors and no objects', async () => {
  await withBatchingPool({ size: 1 }, async (pool) => {
    const inputs = jobs({
      5: { act: 'throw' },
      25: { act: 'unsendable' },
      50: { until: Symbol() as never },
      75: { act: 'large' },
    })
    expect(await outcomes(pool, inputs)).toEqual(
      Object.assign([...ALL], {
        5: expect.objectContaining({ cause: expect.any(RangeError) }),
        25: expect.objectContaining({ cause: expect.any(InvalidArgument) }),
        50: expect.any(InvalidArgument),
        75: 'x'.repeat(1_000_000),
      }),
    )
    expect(runs()).toEqual(ALL.toSpliced(50, 1))
    const list = [1, 2]
    expect(await Promise.all(ALL.map(() => pool.run(pop, list)))).toEqual(ALL.map(() => 2))
  })
})

test('a task that is cancelled inside a batch never starts, and the others do', async () => {
  await withBatchingPool({ size: 1 }, async (pool) => {
    const until = join(folder.path, 'go')
    const abort = new AbortController()
    const results = jobs({ 5: { act: 'block', until } }).map((job) =>
      (job.n === 8 ? pool.with({ signal: abort.signal }) : pool).run(work, job),
    )
    setImmediate(() => abort.abort('not needed'))
    await expect(results[8]).rejects.toBe('not needed')
    writeFileSync(until, '')
    expect(await Promise.all(results.toSpliced(8, 1))).toEqual(ALL.toSpliced(8, 1))
  })
  expect(runs()).toEqual(ALL.toSpliced(8, 1))
})

test('draining a busy worker fails no task and runs none twice', async () => {
  let sent = 0
  await withBatchingPool({ size: 1 }, async (pool) => {
    const [worker] = findActors('pool')
    function* untilReplaced(): Generator<Job> {
      while (pool.workers.every(({ id }) => id === worker!.id)) yield { n: sent++, log: join(folder.path, 'runs') }
    }
    const [results] = await Promise.all([Array.fromAsync(pool.map(work, untilReplaced())), worker!.drainActor()])
    expect(results).toHaveLength(sent)
  })
  expect(runs()).toEqual(Array.from({ length: sent }, (_, n) => n))
})

test.each(['process', 'thread'] as const)(
  'maxTasks counts each task of a batch, and loses no unread item, with start method %s',
  async (startMethod) => {
    await run(() =>
      openPool({ modules: [tasks], size: 1, maxTasks: 334, startMethod }, async (pool) => {
        const ids = await Array.fromAsync(pool.map(workerId, Array.from({ length: 1_001 })))
        expect([...Map.groupBy(ids, (id) => id).values()].map(({ length }) => length)).toEqual([334, 334, 333])
        const stream = pool.run(chunks, 1, 8_000_000)
        expect(await stream.next()).toMatchObject({ done: false })
        expect(ids).not.toContain(await pool.run(workerId))
        expect(await stream.next()).toMatchObject({ done: true })
      }),
    )
  },
)

test('a queue of 100,000 keeps its bound and its order, also when half of it is cancelled', async () => {
  const maxQueue = 100_000
  await run(() =>
    openPool({ modules: [tasks], size: 1, maxQueue }, async (pool) => {
      const abort = new AbortController()
      const views = [pool, pool.with({ signal: abort.signal })]
      const finished: number[] = []
      const results = Array.from({ length: maxQueue + 1 }, async (_, n) => {
        const priority = (n * 7_919) % 5_003
        finished.push(await views[n % 2]!.with({ priority }).run(echo<number>, priority * 1e6 - n))
      })
      const refused = pool.run(echo, 0)
      abort.abort('not needed')
      await Promise.allSettled([refused, ...results])
      await expect(refused).rejects.toMatchObject({ code: 'POOL_FULL' })
      expect(finished).toHaveLength(maxQueue / 2 + 1)
      expect(finished).toEqual(finished.toSorted((a, b) => b - a))
    }),
  )
})
