import { openPool } from '../../index.ts'
import { block, functions } from '../network/functions.ts'
import type { Outcome } from '../network/workloads.ts'
import { ratePerSecond } from '../timing/load.ts'

const WORKERS = 2
const TASK_MS = 5
const RUNS_IN_FLIGHT = 64

/** The share of time that the workers of a pool on `host` spend in tasks, by their own clocks. */
export async function busyShare(host: string, windowMs: number): Promise<Outcome & { map: number; run: number }> {
  return await openPool({ modules: [functions], on: host, size: WORKERS }, async (plain) => {
    const pool = plain.with({ retry: 'idempotent' })
    const inputs = Array.from({ length: Math.ceil((4 * windowMs * WORKERS) / TASK_MS) }, () => TASK_MS)
    await Array.fromAsync(pool.map(block, inputs.slice(0, 100)))
    const start = performance.now()
    let busyMs = 0
    for await (const ms of pool.map(block, inputs)) busyMs += ms
    const map = busyMs / WORKERS / (performance.now() - start)
    const { rate, done } = await ratePerSecond(RUNS_IN_FLIGHT, 4 * windowMs, () => pool.run(block, TASK_MS))
    return { rate, done, map, run: (rate * (busyMs / inputs.length)) / WORKERS / 1_000 }
  })
}
