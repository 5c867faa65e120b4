// oxlint-disable promise/no-callback-in-promise -- An interceptor's `next` returns a promise.
import { setTimeout as delay } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { expose, failAfter, intercept, openPool, type Pool, type PoolOptions } from '../../../index.ts'
import { openTestMesh } from '../../../testing/index.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'
import { count, echo, hold, sum, tasks, workerId } from './fixtures/tasks.ts'

expectNothingLeft()

const hang = (): Promise<never> => new Promise(() => {})
const hanging = expose(import.meta, { hang })

async function withPool(options: Partial<PoolOptions>, body: (pool: Pool) => unknown): Promise<void> {
  await using mesh = await openTestMesh()
  await mesh.act(() => openPool({ modules: [tasks, hanging], size: 1, ...options }, body))
}

test("send sees a task's timeout or signal as its caller does", async () => {
  await withPool({}, async (pool) => {
    const errors: unknown[] = []
    intercept({ send: (_call, next) => next().catch((error: unknown) => void errors.push(error)) })
    const thrown = [
      await failureOf(pool.with({ timeoutMs: 50 }).run(hold, 'never')),
      await failureOf(Array.fromAsync(pool.with({ timeoutMs: 50 }).run(count, Infinity))),
      await failureOf(pool.with({ signal: AbortSignal.timeout(50) }).run(hold, 'never')),
    ]
    expect(errors).toEqual(thrown)
  })
})

test('a send that outlasts the grace period costs no worker', async () => {
  await withPool({}, async (pool) => {
    const worker = await pool.run(workerId)
    {
      using _slow = intercept({ send: (_call, next) => Promise.allSettled([next()]).then(() => delay(800)) })
      const limited = pool.with({ timeoutMs: 50, graceMs: 500 })
      await failureOf(limited.run(hold, 'never'))
      await failureOf(limited.run(echo, 1))
    }
    expect(await pool.run(workerId)).toBe(worker)
  })
})

test.each([
  ['its timeout', 50, 60_000],
  ['a time limit in send', 60_000, 50],
])('a task that ignores %s costs its worker', async (_what, timeoutMs, limitMs) => {
  await withPool({ graceMs: 100 }, async (pool) => {
    const worker = await pool.run(workerId)
    {
      using _limit = intercept({ send: (_call, next) => failAfter(limitMs, next) })
      expect(await failureOf(pool.with({ timeoutMs, retry: 'idempotent' }).run(hang))).toMatchObject({
        name: 'DeadlineExceeded',
      })
    }
    expect(await pool.run(workerId)).not.toBe(worker)
  })
})

test("send cannot use its task's pool, but a streaming argument can", async () => {
  await withPool({ concurrency: 2 }, async (pool) => {
    intercept({ send: (call, next) => (call.args[0] === 'outer' ? pool.run(echo, 1).then(next) : next()) })
    expect(await failureOf(pool.run(echo, 'outer'))).toMatchObject({ code: 'INVALID_ARGUMENT' })
    async function* numbers(): AsyncGenerator<number> {
      yield (await pool.run(echo, 2)) as number
    }
    expect(await pool.run(sum, numbers())).toBe(2)
  })
})

test.each([1, 2])(
  'a task that send refuses does not count towards maxTasks, with concurrency %i',
  async (concurrency) => {
    await withPool({ maxTasks: 1 + concurrency, concurrency }, async (pool) => {
      const worker = await pool.run(workerId)
      {
        using _refusal = intercept({ send: () => Promise.reject(new Error('refused')) })
        await failureOf(pool.run(echo, 1))
        await failureOf(pool.run(count, 1).next())
      }
      expect(await pool.run(workerId)).toBe(worker)
    })
  },
)
