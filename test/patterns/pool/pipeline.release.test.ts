// Tasks that are sent ahead to real processes, which block, die and drain.
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect, test } from 'vitest'
import {
  ActorDied,
  DeadlineExceeded,
  InvalidArgument,
  openPool,
  type Pool,
  type PoolOptions,
  RemoteActorError,
  run,
  sleep,
  waitForActor,
} from '../../../index.ts'
import { hosted, prepare } from '../../nursery/spawn/fixtures/released-host.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { deadline } from '../../support/headroom.ts'
import { INSTALL_MS } from '../../support/installed.ts'
import { startProgram } from '../../support/program.ts'
import { lastReleaseBuild } from '../../support/last-release.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { echo, type Job, tasks, work } from './fixtures/tasks.ts'
import { delayWorkers, tasksInWorker } from './support/distance.ts'

const folder = useRuntimeDir()
expectNothingLeft()

const ALL = Array.from({ length: 40 }, (_, n) => n)
const path = (name: string): string => join(folder.path, name)
const jobs = (special: Record<number, Partial<Job>>): Job[] => ALL.map((n) => ({ n, log: path('runs'), ...special[n] }))
const runs = (): number[] =>
  existsSync(path('runs')) ? readFileSync(path('runs'), 'utf8').trim().split('\n').map(Number) : []
const runsOf = (n: number): number => runs().filter((one) => one === n).length
const sortedRuns = (): number[] => runs().toSorted((a, b) => a - b)
const outcomes = (pool: Pool, inputs: Job[]): Promise<unknown[]> =>
  Promise.all(inputs.map((job) => Promise.resolve(pool.run(work, job)).catch((error: unknown) => error)))

async function withHost(file: string, env: Record<string, string>, main: () => Promise<void>): Promise<void> {
  mkdirSync(path('other'), { mode: 0o700 })
  await using host = await startProgram(new URL(file, import.meta.url), {
    fromModules: 'RELEASED_LIBRARY' in env,
    env: { ...env, XDG_RUNTIME_DIR: path('other'), XDG_STATE_HOME: path('other/state') },
  })
  const invitation = (await host.waitForLine(/^invitation /, 60_000)).split(' ')[1]!
  await run(main, { join: invitation, profile: 'lan', logLevel: 'error' })
  host.kill('SIGTERM')
  await host.waitForExit()
}

/** Opens an idempotent pool that has learnt that `work` is much shorter than a round trip. */
async function withFarPool(options: Partial<PoolOptions>, body: (pool: Pool) => Promise<void>): Promise<void> {
  await withHost('fixtures/far-host.ts', {}, () =>
    openPool({ modules: [tasks], on: 'far', size: 1, ...options }, async (plain) => {
      const pool = plain.with({ retry: 'idempotent' })
      delayWorkers(pool, 100)
      await Promise.all([...ALL, ...ALL].map((n) => pool.run(work, { n })))
      await body(pool)
    }),
  )
}

test('short tasks finish, once each, while an earlier one blocks their worker', async () => {
  await withFarPool({ size: 2 }, async (pool) => {
    const results = jobs({ 5: { act: 'block', until: path('go') } }).map((job) => pool.run(work, job))
    await eventually('tasks are sent ahead', () => tasksInWorker(pool) > 5)
    expect(await Promise.all(results.toSpliced(5, 1))).toEqual(ALL.toSpliced(5, 1))
    writeFileSync(path('go'), '')
    expect(await results[5]).toBe(5)
    await eventually('the workers are idle', () => tasksInWorker(pool) === 0)
  })
  expect(sortedRuns()).toEqual(ALL)
})

test('a task that kills its worker runs three times, and fails none of those that waited behind it', async () => {
  await withFarPool({}, async (pool) => {
    expect(await outcomes(pool, jobs({ 5: { act: 'die' } }))).toEqual(ALL.with(5, expect.any(ActorDied)))
  })
  expect(runsOf(5)).toBe(3)
})

test('a timeout ends a task that blocks, and leaves out the wait of those behind it', async () => {
  await withFarPool({ graceMs: 50 }, async (pool) => {
    const results = await outcomes(pool.with({ timeoutMs: deadline(1_000) }), jobs({ 5: { act: 'block' } }))
    expect(results).toEqual(ALL.with(5, expect.any(DeadlineExceeded)))
  })
  expect(sortedRuns()).toEqual(ALL)
})

test('a task that is cancelled behind a blocking one never starts, and costs no worker', async () => {
  await withFarPool({ graceMs: 0 }, async (pool) => {
    const before = pool.workers
    const [first, ...others] = jobs({ 0: { act: 'block', until: path('go') } })
    const abort = new AbortController()
    const blocking = pool.run(work, first!)
    const cancelled = outcomes(pool.with({ signal: abort.signal }), others)
    await eventually('the first task blocks', () => runs().length === 1)
    abort.abort('enough')
    expect(new Set(await cancelled)).toEqual(new Set(['enough']))
    writeFileSync(path('go'), '')
    expect([await blocking, await pool.run(work, others[0]!), pool.workers]).toEqual([0, 1, before])
  })
  expect(runs()).toEqual([0, 1])
})

test('a task that had started when it was cancelled costs its worker if it goes on', async () => {
  await withFarPool({ graceMs: 50 }, async (pool) => {
    const [first, second] = jobs({ 1: { act: 'block' } })
    const abort = new AbortController()
    const resume = delayWorkers(pool, Infinity)
    const results = Promise.all([pool.run(work, first!), outcomes(pool.with({ signal: abort.signal }), [second!])])
    await eventually('the second task blocks', () => runs().length === 2)
    abort.abort('enough')
    resume()
    expect(await results).toEqual([0, ['enough']])
    expect(await pool.run(work, { n: 7 })).toBe(7)
  })
})

test('a task whose worker falls silent gets one result from another', async () => {
  await withFarPool({ size: 2 }, async (pool) => {
    const resume = delayWorkers({ workers: pool.workers.slice(1) }, Infinity)
    let done = 0
    const results = Promise.all(jobs({}).map((job) => Promise.resolve(pool.run(work, job)).finally(() => done++)))
    await eventually('only its first task is missing', () => done === ALL.length - 1)
    resume()
    expect(await results).toEqual(ALL)
  })
  expect(Math.max(...ALL.map(runsOf))).toBe(2)
})

test('errors and large values among waiting tasks arrive as from plain calls', async () => {
  await withFarPool({}, async (pool) => {
    const results = await outcomes(pool, jobs({ 3: { act: 'throw' }, 6: { act: 'unsendable' }, 30: { act: 'large' } }))
    expect([results[3], results[6]]).toEqual([expect.any(RemoteActorError), expect.any(RemoteActorError)])
    expect(results[30]).toHaveLength(1_000_000)
    expect(sortedRuns()).toEqual(ALL)
    const values = [1, 1, 90_000, 90_000, 90_000, 1, 3_000_000, 1].map((size) => 'x'.repeat(size))
    expect(await Array.fromAsync(pool.map(echo<string>, values))).toEqual(values)
    await expect(pool.run(echo<unknown>, () => {})).rejects.toThrow(InvalidArgument)
  })
})

test('draining a worker with waiting tasks fails none and runs none twice', async () => {
  let sent = 0
  await withFarPool({ name: 'worker' }, async (pool) => {
    const worker = await waitForActor('worker')
    function* untilReplaced(): Generator<Job> {
      while (pool.workers.every(({ id }) => id === worker.id)) yield { n: sent++, log: path('runs') }
    }
    const [results, drain] = await Promise.all([
      Array.fromAsync(pool.map(work, untilReplaced())),
      sleep(0).then(() => worker.drainActor()),
    ])
    expect([results.length, drain]).toEqual([sent, { complete: true }])
  })
  expect(sortedRuns()).toEqual(Array.from({ length: sent }, (_, n) => n))
})

test('a worker has a bounded number of tasks, however many wait', async () => {
  await withFarPool({}, async (pool) => {
    let most = 0
    const onProgress = (): void => {
      most = Math.max(most, tasksInWorker(pool))
    }
    const inputs = Array.from({ length: 10_000 }, (_, n) => n)
    expect(await Array.fromAsync(pool.map(echo<number>, inputs, { onProgress }))).toEqual(inputs)
    expect(most).toBeGreaterThan(100)
    expect(most).toBeLessThanOrEqual(257)
  })
})

test(
  'a worker of the last release gets tasks ahead, and is replaced after maxTasks',
  { timeout: INSTALL_MS },
  async () => {
    const env = { RELEASED_LIBRARY: pathToFileURL(join(await lastReleaseBuild(), 'index.ts')).href }
    await withHost('../../nursery/spawn/fixtures/released-host.ts', env, () =>
      openPool({ modules: [hosted], on: 'old', size: 1, maxTasks: 70 }, async (pool) => {
        const first = pool.workers[0]!.id
        delayWorkers(pool, 100)
        const waiting: number[] = []
        for await (const _ of pool.map(prepare, [...ALL, ...ALL], { retry: 'idempotent' }))
          waiting.push(tasksInWorker(pool))
        expect(Math.max(...waiting)).toBeGreaterThan(1)
        expect(pool.workers[0]!.id).not.toBe(first)
      }),
    )
  },
)
