// Measures a pool beside piscina, each with one worker for each core.
import assert from 'node:assert/strict'
import { createRequire } from 'node:module'
import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { openPool, type Pool, run } from '../../index.ts'
import { installTools } from '../../test/support/installed.ts'
import { type Command, type Reading, serve } from '../driver.ts'
import { ratePerSecond } from '../timing/load.ts'
import { tasks } from './exposed-tasks.ts'
import { compute, increment } from './tasks.ts'

interface Piscina {
  run(input: number): Promise<unknown>
  destroy(): Promise<void>
}

const WORKERS = availableParallelism()
const TINY_IN_FLIGHT = 256 * WORKERS
const LONG_MS = 50
const INPUTS = process.env['GREENROOM_BENCH_BRIEF'] === undefined ? 1_000_000 : 10_000

setFlagsFromString('--expose-gc')
const collectGarbage = runInNewContext('gc') as () => void

const require = createRequire(join(await installTools('piscina@5.4.0'), 'index.js'))
const { Piscina } = require('piscina') as { Piscina: new (options: object) => Piscina }
const options = { filename: import.meta.resolve('./tasks.ts'), minThreads: WORKERS, maxThreads: WORKERS }
const rivals = {
  tiny: new Piscina({ ...options, name: 'increment' }),
  // Faster, but a long task now delays those queued behind it in its thread.
  pipelined: new Piscina({ ...options, name: 'increment', concurrentTasksPerWorker: 64 }),
  long: new Piscina({ ...options, name: 'compute' }),
}

async function tiny(pool: Pool, windowMs: number): Promise<Reading> {
  const rate = async (task: () => Promise<unknown>): Promise<number> =>
    (await ratePerSecond(TINY_IN_FLIGHT, windowMs, task)).rate
  const piscina = await rate(() => rivals.tiny.run(1))
  const ours = await rate(() => pool.run(increment, 1))
  const pipelined = await rate(() => rivals.pipelined.run(1))
  return { ours, piscina, pipelined, ratio: ours / piscina, pipelinedRatio: ours / pipelined }
}

async function long(pool: Pool, windowMs: number): Promise<Reading> {
  const length = WORKERS * Math.ceil(windowMs / LONG_MS)
  const rate = async (task: () => Promise<unknown>): Promise<number> => {
    const start = performance.now()
    await Promise.all(Array.from({ length }, task))
    return (length * 1_000) / (performance.now() - start)
  }
  const piscina = await rate(() => rivals.long.run(LONG_MS))
  const ours = await rate(() => pool.run(compute, LONG_MS))
  return { ours, piscina, ratio: ours / piscina }
}

/** Maps the inputs in order, and reads the memory in use early and late. */
async function million(pool: Pool): Promise<Reading> {
  function* inputs(): Generator<number> {
    for (let n = 0; n < INPUTS; n++) yield n
  }
  const bytes: number[] = []
  const start = performance.now()
  let done = 0
  for await (const result of pool.map(increment, inputs())) {
    assert.equal(result, ++done)
    if (done !== INPUTS * 0.1 && done !== INPUTS * 0.99) continue
    collectGarbage()
    const { heapUsed, external } = process.memoryUsage()
    bytes.push(heapUsed + external)
  }
  return { ours: (done * 1_000) / (performance.now() - start), growth: bytes[1]! / bytes[0]! }
}

async function measure(pool: Pool, command: Command): Promise<Reading> {
  if (command.type !== 'pool' || command.what === 'far') throw new Error(`a pool does not measure '${command.type}'`)
  return await { tiny, long, million }[command.what](pool, command.windowMs)
}

try {
  await run(() =>
    openPool({ modules: [tasks] }, (pool) => serve((command) => measure(pool, command), new Promise(() => {}))),
  )
} finally {
  await Promise.all(Object.values(rivals).map((rival) => rival.destroy()))
}
