import { Readable } from 'node:stream'
import { afterAll, beforeAll, beforeEach, describe, expect, test, vi } from 'vitest'
import {
  BootFailed,
  cancelScope,
  findActor,
  InvalidArgument,
  openPool,
  type Pool,
  type PoolOptions,
  sleep,
  startPool,
} from '../../../index.ts'
import { readVitals } from '../../../observe.ts'
import { openTestMesh, type TestMesh } from '../../../testing/index.ts'
import { eventually } from '../../support/eventually.ts'
import { watchLeftovers } from '../../support/expect-nothing-left.ts'
import { awaitCall, careless, leaveCall, leaveLoop } from './fixtures/careless.ts'
import { handleRequest, load, server, shared } from './fixtures/server.ts'
import { chunks, count, echo, hold, obey, seen, sum, tasks, workerId } from './fixtures/tasks.ts'
import { delayWorkers } from './support/distance.ts'

const FULL = { code: 'POOL_FULL' }
const NUMBERS = Array.from({ length: 12 }, (_, n) => n)

let mesh: TestMesh
let expectNothingLeft: () => Promise<void>
beforeAll(async () => {
  expectNothingLeft = watchLeftovers()
  mesh = await openTestMesh()
  await mesh.startActor('far', { allowSpawn: true })
  await mesh.startActor('audit', { modules: [tasks], groups: ['audit'] })
})
afterAll(async () => {
  await mesh[Symbol.asyncDispose]()
  await expectNothingLeft()
})
beforeEach(() => {
  Object.assign(seen, { started: [], ended: [], released: new Set(NUMBERS) })
  shared.failingSetups = 0
})

async function withPool(options: Partial<PoolOptions>, body: (pool: Pool) => unknown): Promise<void> {
  await mesh.act(() => openPool({ modules: [tasks, server, careless], size: 1, ...options }, body))
}

async function untilStarted(key: unknown): Promise<void> {
  await eventually(`task ${String(key)} has started`, () => seen.started.includes(key))
}

async function stopWorker(): Promise<void> {
  await (await findActor('pool'))!.cancelActor()
}

describe('maxTasks', () => {
  test.each<Partial<PoolOptions>>([{ waitMs: 0 }, { size: { max: 1 } }, { concurrency: 3 }, { on: 'far' }])(
    'replaces a worker after that many tasks, with %o',
    async (options) => {
      await withPool({ maxTasks: 5, ...options }, async (pool) => {
        const ids = await Array.fromAsync(pool.map(workerId, NUMBERS, { retry: 'idempotent' }))
        expect([...Map.groupBy(ids, (id) => id).values()].map(({ length }) => length)).toEqual([5, 5, 2])
        expect((await readVitals()).patterns).toMatchObject([{ failed: 0, retried: 0, replaced: 0 }])
      })
    },
  )

  test('counts a failure and a stream, whose items outlast their worker', async () => {
    await withPool({ maxTasks: 3, on: 'far' }, async (pool) => {
      delayWorkers(pool, 15)
      const first = await pool.run(workerId)
      await expect(pool.run(obey, 'throw')).rejects.toThrow('bad input')
      const stream = pool.run(chunks, 8, 10_000)
      expect(await pool.run(workerId)).not.toBe(first)
      expect(await Array.fromAsync(stream)).toHaveLength(8)
    })
  })

  test("lets a long task block only its own slot, and keeps the pool's concurrency", async () => {
    await withPool({ maxTasks: 2, concurrency: 2 }, async (pool) => {
      const results = ['long', 0, 'second', 1, 2].map((key) => pool.run(hold, key))
      await untilStarted('second')
      expect((await readVitals()).patterns).toMatchObject([{ running: 2, queued: 2 }])
      seen.released.add('second')
      await results.at(-1)
      seen.released.add('long')
      expect(new Set(await Promise.all(results)).size).toBe(3)
    })
  })

  test.each<Partial<PoolOptions>>([{ waitMs: 0 }, { size: { max: 1 } }, { on: 'far' }])(
    'lets the calls and loops that tasks have not awaited end, with %o',
    async (options) => {
      using write = vi.spyOn(process.stderr, 'write').mockReturnValue(true)
      await withPool({ maxTasks: 1, graceMs: 60_000, ...options }, async (pool) => {
        await pool.run(leaveLoop, 20, 'report')
        const next = pool.run(echo, 1)
        await untilStarted('report')
        expect(seen.ended).toEqual(['count'])
        seen.released.add('report')
        expect(await next).toBe(1)
      })
      expect(String(write.mock.calls)).not.toContain('cuts off')
    },
  )

  test('names the calls and loops that outlast the grace period', async () => {
    using write = vi.spyOn(process.stderr, 'write').mockReturnValue(true)
    await withPool({ maxTasks: 2, graceMs: 200 }, async (pool) => {
      await pool.run(leaveCall, 'endless')
      await pool.run(leaveLoop, Infinity, 0)
      expect(await pool.run(echo, 1)).toBe(1)
    })
    expect(String(write.mock.calls)).toMatch(/cuts off: .*#hold.*#count/)
  })

  test.each([
    [leaveCall, true],
    [awaitCall, false],
  ])("at the pool's end, whether it warns of the call of %o is %s", async (task, warns) => {
    using write = vi.spyOn(process.stderr, 'write').mockReturnValue(true)
    await withPool({ maxTasks: 5 }, async (pool) => {
      await cancelScope(async (scope) => {
        void untilStarted('endless').then(() => scope.cancel())
        await pool.run(task, 'endless')
        await sleep(Infinity)
      })
    })
    expect(String(write.mock.calls).includes('cuts off')).toBe(warns)
  })

  test('fails no task when a replacement starts only at the second try', async () => {
    await withPool({ maxTasks: 1, setup: [load] }, async (pool) => {
      shared.failingSetups = 1
      expect(await Array.fromAsync(pool.map(echo, [1, 2]))).toEqual([1, 2])
      expect(shared.failingSetups).toBe(0)
    })
  })

  test('fails waiting tasks when no replacement starts within waitMs, and recovers later', async () => {
    await withPool({ maxTasks: 1, setup: [load], waitMs: 20 }, async (pool) => {
      shared.failingSetups = Infinity
      await pool.run(echo, 1)
      await expect(pool.run(echo, 2)).rejects.toMatchObject({ code: 'NO_WORKER', cause: expect.any(BootFailed) })
      shared.failingSetups = 0
      await eventually('a worker has started', () => pool.workers.length === 1)
      expect(await pool.run(echo, 3)).toBe(3)
    })
  })

  test.each([{}, { on: 'far' }])('replaces workers for a call that a drain waits for, with %o', async (options) => {
    const program = await mesh.startActor('program', { modules: [server], drainMs: 60_000 })
    shared.pool = await program.act(() => startPool({ modules: [tasks], size: 1, maxTasks: 1, ...options }))
    const answer = mesh.act(async () => await (await findActor('program'))!.run(handleRequest, ['long', 0, 1]))
    await untilStarted('long')
    const left = program.leave()
    seen.released.add('long')
    expect(new Set(await answer).size).toBe(3)
    await left
  })
})

describe('maxQueue', () => {
  test.each<[Partial<PoolOptions>, number]>([
    [{ maxQueue: 0 }, 1],
    [{ maxQueue: 2, concurrency: 3 }, 5],
    [{ maxQueue: 1, size: { max: 2 } }, 3],
  ])('with %o accepts %i tasks of a burst', async (options, accepted) => {
    await withPool(options, async (pool) => {
      const outcomes = await Promise.allSettled(NUMBERS.map((n) => pool.run(echo, n)))
      expect(outcomes).toMatchObject(NUMBERS.map((n) => (n < accepted ? { value: n } : { reason: FULL })))
      expect(await Array.fromAsync(pool.map(echo, NUMBERS))).toEqual(NUMBERS)
    })
  })

  test('refuses every kind of work behind a stuck task, until a waiting one is cancelled', async () => {
    await withPool({ maxQueue: 1 }, async (pool) => {
      const abort = new AbortController()
      const stuck = pool.run(hold, 'stuck')
      const waiting = pool.with({ signal: abort.signal }).run(hold, 0)
      const body = Readable.from([1, 2])
      await expect(pool.run(sum, body)).rejects.toMatchObject(FULL)
      await expect(pool.with({ priority: 9 }).run(echo, 1)).rejects.toMatchObject(FULL)
      await expect(pool.run(count, 1).next()).rejects.toMatchObject(FULL)
      await expect(pool.map(hold, NUMBERS).next()).rejects.toMatchObject(FULL)
      await expect(pool.mapSettled(hold, NUMBERS).next()).rejects.toMatchObject(FULL)
      abort.abort(new RangeError('the client has left'))
      await expect(waiting).rejects.toThrow(RangeError)
      expect(body.destroyed).toBe(true)
      const accepted = pool.run(sum, Readable.from([1, 2]))
      seen.released.add('stuck')
      await stuck
      expect(await accepted).toBe(3)
      expect(seen.started).toEqual(['stuck'])
    })
  })

  test('lets a map leave half of the queue to other tasks', async () => {
    await withPool({ maxQueue: 2, concurrency: 4 }, async (pool) => {
      const mapped = Array.fromAsync(pool.map(hold, Array(12).fill('long')))
      await untilStarted('long')
      const other = pool.run(echo, 1)
      await expect(pool.run(echo, 2)).rejects.toMatchObject(FULL)
      seen.released.add('long')
      expect(await other).toBe(1)
      expect(await mapped).toHaveLength(12)
    })
  })
})

describe('priority', () => {
  test('starts higher tasks first, and equal ones in order', async () => {
    await withPool({}, async (pool) => {
      const long = pool.run(hold, 'long')
      await untilStarted('long')
      const urgent = pool.with({ priority: 1 })
      const results = [
        pool.with({ priority: -0.5 }).run(hold, 4),
        pool.run(hold, 3),
        urgent.run(hold, 1),
        urgent.with({ retry: 'idempotent' }).run(hold, 2),
        Array.fromAsync(urgent.map(hold, [0], { priority: 2 })),
        Array.fromAsync(pool.with({ priority: 3 }).run(count, 1)),
      ]
      seen.released.add('long')
      await Promise.all([long, ...results])
      expect(seen.ended).toEqual(['long', 'count', 0, 1, 2, 3, 4])
    })
  })

  test('gives an urgent map all slots, also if the queue is half full', async () => {
    await withPool({ maxQueue: 8, concurrency: 3 }, async (pool) => {
      const others = ['long', 'long', 'long', 0, 1, 2, 3].map((key) => pool.run(hold, key))
      await untilStarted('long')
      const mapped = Array.fromAsync(pool.map(hold, Array(3).fill('urgent'), { priority: 1 }))
      seen.released.add('long')
      await eventually('three more have started', () => seen.started.length >= 6)
      seen.released.add('urgent')
      await Promise.all([mapped, ...others])
      expect(seen.started.slice(3, 6)).toEqual(Array(3).fill('urgent'))
    })
  })

  test('puts a retry back at the front of its own priority, also into a full queue', async () => {
    await withPool({ maxQueue: 2 }, async (pool) => {
      const retried = pool.with({ retry: 'idempotent' }).run(hold, 'long')
      await untilStarted('long')
      const others = [pool.run(hold, 0), pool.with({ priority: 1 }).run(hold, 1)]
      await stopWorker()
      await untilStarted(1)
      seen.released.add('long')
      await Promise.all([retried, ...others])
      expect(seen.started).toEqual(['long', 1, 'long', 0])
    })
  })
})

test('a pool refuses bad limits and priorities by name', async () => {
  for (const options of [{ maxTasks: 0 }, { maxTasks: 1.5 }, { maxQueue: -1 }, { maxQueue: NaN }])
    await expect(withPool(options, () => {})).rejects.toThrow(Object.keys(options)[0])
  await withPool({ size: { max: 1 }, maxTasks: Infinity, maxQueue: Infinity }, (pool) => {
    expect(() => pool.with({ priority: NaN })).toThrow(InvalidArgument)
    expect(() => pool.map(echo, [], { priority: 'high' as never })).toThrow('priority')
  })
})
