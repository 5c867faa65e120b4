import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, expect, test, vi } from 'vitest'
import { currentActor, NotExposed, openPool, type Pool, type PoolOptions, run } from '../../../index.ts'
import { readVitals } from '../../../observe.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import type { Job } from './fixtures/tasks.ts'
import { added, addedStream, changed, old, passOnRefusal, uneven } from './fixtures/uneven.ts'

const folder = useRuntimeDir()
expectNothingLeft()
afterEach(() => void vi.unstubAllEnvs())

const NUMBERS = Array.from({ length: 40 }, (_, n) => n)
const job = (n: number): Job => ({ n, log: join(folder.path, 'runs') })
const runs = (): number[] => readFileSync(job(0).log!, 'utf8').trim().split('\n').map(Number)

/** The first worker to start is outdated. */
async function withUnevenPool(size: PoolOptions['size'] & {}, body: (pool: Pool) => Promise<void>): Promise<void> {
  const marker = join(folder.path, 'outdated')
  writeFileSync(marker, '')
  vi.stubEnv('OUTDATED', marker)
  await run(() => openPool({ modules: [uneven], size }, body))
}

test('a worker that lacks a function gets none of its tasks, and still runs its other functions', async () => {
  await withUnevenPool(2, async (pool) => {
    const streams = [0, 1].map(async (n) => await Array.fromAsync(pool.run(addedStream, job(n))))
    const updated = new Set((await Promise.all(streams)).flat())
    for await (const id of pool.map(added, NUMBERS.slice(2).map(job))) updated.add(id)
    expect(updated.size).toBe(1)
    expect(runs().toSorted((a, b) => a - b)).toEqual(NUMBERS)
    expect((await readVitals()).patterns).toMatchObject([{ failed: 0, retried: 0 }])

    const until = join(folder.path, 'go')
    const abort = new AbortController()
    const waiting = [pool.run(added, { n: 0, act: 'block', until }), pool.run(added, { n: 1 })]
    const aborted = failureOf(pool.with({ signal: abort.signal }).run(added, { n: 2 }))
    expect(updated).not.toContain(await pool.run(old, { n: 3 }))
    await eventually('two tasks wait', async () =>
      (await readVitals()).patterns?.some((one) => 'queued' in one && one.queued === 2),
    )
    abort.abort('not needed')
    expect(await aborted).toBe('not needed')
    writeFileSync(until, '')
    expect(new Set(await Promise.all(waiting))).toEqual(updated)

    const nested = await failureOf(pool.run(passOnRefusal, job(100), currentActor().name))
    expect(nested).toMatchObject({ cause: { functionName: 'uneven#passOnRefusal' } })
    expect(runs().slice(NUMBERS.length)).toEqual([100])
  })
})

test('a worker that refuses every task at once fails none of them', async () => {
  await withUnevenPool(2, async (pool) => {
    expect(new Set(await Promise.all(NUMBERS.map((n) => pool.run(changed, job(n))))).size).toBe(1)
    expect(runs().toSorted((a, b) => a - b)).toEqual(NUMBERS)
  })
})

test('a task that no worker has the function for fails with the refusal', async () => {
  await withUnevenPool(1, async (pool) => {
    const refusal = { cause: expect.any(NotExposed), message: expect.stringContaining('does not expose uneven#added') }
    const outcomes = await Array.fromAsync(pool.mapSettled(added, NUMBERS.map(job)))
    expect(outcomes).toMatchObject(NUMBERS.map(() => ({ reason: refusal })))
    expect(await failureOf(pool.run(addedStream, job(0)).next())).toMatchObject(refusal)
    expect((await readVitals()).patterns).toMatchObject([{ retried: 0, replaced: 0 }])
  })
})

test('a higher priority overtakes the tasks that wait for the only worker with their function', async () => {
  await withUnevenPool(2, async (pool) => {
    const until = join(folder.path, 'go')
    const results: Promise<unknown>[] = [pool.run(added, { n: 0, act: 'block', until }), pool.run(added, job(1))]
    await pool.run(old, { n: 0 })
    results.push(Array.fromAsync(pool.with({ priority: 1 }).run(addedStream, job(2))))
    await pool.run(old, { n: 0 })
    writeFileSync(until, '')
    await Promise.all(results)
    expect(runs()).toEqual([2, 1])
  })
})
