import { setImmediate as nextTurn } from 'node:timers/promises'
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest'
import { openPool, type Pool, type PoolMapOptions, type PoolOptions, sleep, waitForActor } from '../../../index.ts'
import { readVitals } from '../../../observe.ts'
import { openTestMesh, type TestMesh } from '../../../testing/index.ts'
import { eventually } from '../../support/eventually.ts'
import { watchLeftovers } from '../../support/expect-nothing-left.ts'
import { hold, seen, tasks } from './fixtures/tasks.ts'
import { delayWorkers, tasksInWorker } from './support/distance.ts'

const IDEMPOTENT = { retry: 'idempotent' } as const
const SHORT = Array.from({ length: 12 }, (_, n) => n)

let mesh: TestMesh
let expectNothingLeft: () => Promise<void>
beforeAll(async () => {
  expectNothingLeft = watchLeftovers()
  mesh = await openTestMesh()
  await mesh.startActor('far', { allowSpawn: true })
})
afterAll(async () => {
  await mesh[Symbol.asyncDispose]()
  await expectNothingLeft()
})
beforeEach(() => void Object.assign(seen, { started: [], ended: [], released: new Set(SHORT) }))

/** Opens a pool that has learnt that `hold` is much shorter than a round trip. */
async function withFarPool(
  options: Partial<PoolOptions>,
  body: (pool: Pool) => Promise<void>,
  program: Pick<TestMesh, 'act'> = mesh,
): Promise<void> {
  await program.act(() =>
    openPool({ modules: [tasks], on: 'far', size: 1, ...options }, async (pool) => {
      delayWorkers(pool, 15)
      await Array.fromAsync(pool.map(hold, SHORT, IDEMPOTENT))
      Object.assign(seen, { started: [], ended: [] })
      await body(pool)
    }),
  )
}

test('a far worker gets tasks ahead only if they are idempotent', async () => {
  await withFarPool({}, async (pool) => {
    const mostSent = async (options: PoolMapOptions): Promise<number> => {
      const results = Array.fromAsync(pool.map(hold, SHORT, options))
      let most = 0
      while ((await Promise.race([results, nextTurn()])) === undefined) most = Math.max(most, tasksInWorker(pool))
      return most
    }
    expect(await mostSent({})).toBe(1)
    // A stall makes the tasks look long for a while.
    await eventually('tasks are sent ahead', async () => (await mostSent(IDEMPOTENT)) > 2)
  })
})

test.each([1, 2])(
  'tasks that wait in a worker keep its concurrency of %i, and can be cancelled',
  async (concurrency) => {
    await withFarPool({ concurrency }, async (plain) => {
      const pool = plain.with(IDEMPOTENT)
      const long = ['a', 'b'].slice(0, concurrency)
      const abort = new AbortController()
      const running = long.map((key) => pool.run(hold, key))
      const cancelled = pool.with({ signal: abort.signal }).run(hold, 0)
      const waiting = pool.run(hold, 1)
      await sleep(0)
      abort.abort(new RangeError('no longer needed'))
      await expect(cancelled).rejects.toThrow(RangeError)
      await eventually('the long tasks run', () => seen.started.length >= concurrency)
      expect(seen.started).toEqual(long)
      for (const key of long) seen.released.add(key)
      await Promise.all([...running, waiting])
      expect(seen.started).toEqual([...long, 1])
    })
  },
)

test('an idle worker takes over the tasks that wait behind a long one', async () => {
  await withFarPool({ size: 2 }, async (plain) => {
    const pool = plain.with(IDEMPOTENT)
    const long = pool.run(hold, 'long')
    await Promise.all(SHORT.map((n) => pool.run(hold, n)))
    seen.released.add('long')
    await long
    expect(new Set(seen.started)).toEqual(new Set(['long', ...SHORT]))
  })
})

test('a draining program finishes its running task, and starts none that waits in the worker', async () => {
  const program = await mesh.startActor('program', { drainMs: 60_000 })
  const runBoth = async (pool: Pool): Promise<void> => {
    await Promise.all(['long', 0].map((key) => pool.with(IDEMPOTENT).run(hold, key)))
  }
  const ended = Promise.allSettled([withFarPool({}, runBoth, program)])
  await eventually('the long task runs', () => seen.started.includes('long'))
  const left = program.leave()
  await eventually('the other task is back', () =>
    program.act(async () => (await readVitals()).patterns?.some((one) => one.kind === 'pool' && one.queued === 1)),
  )
  seen.released.add('long')
  await Promise.all([left, ended])
  expect([seen.started, seen.ended]).toEqual([['long'], ['long']])
})

test('a higher priority overtakes the tasks that wait in a worker', async () => {
  await withFarPool({}, async (plain) => {
    const pool = plain.with(IDEMPOTENT)
    const results = ['long', 0, 1].map((key) => pool.run(hold, key))
    await nextTurn()
    results.push(pool.with({ priority: 1 }).run(hold, 2))
    await nextTurn()
    // The worker reads the recall before this ping.
    await (await waitForActor('pool')).ping()
    seen.released.add('long')
    await Promise.all(results)
    expect(seen.started).toEqual(['long', 2, 0, 1])
  })
})
