import { spawnSync } from 'node:child_process'

/** Milliseconds that `node -e ''` takes on an idle machine of the kind that CI rents. */
const IDLE_SPAWN_MS = 45
/** Milliseconds that {@link cpuLoop} takes there. */
const IDLE_LOOP_MS = 50
/** Maximum factor applied to deadlines. A slower machine cannot run these tests. */
const MAX_HEADROOM = 10

/** A test's processes share the cores with each other, and with other test files. */
const SHARING = 2
/** Passes the measurement from the test runner to its workers and their programs. */
const VARIABLE = 'TEST_HEADROOM'

/**
 * The factor for deadlines on this machine, from {@link SHARING} to {@link MAX_HEADROOM}.
 *
 * Measured once a run by what the tests spend their time with: starting processes and running JavaScript. A measurement
 * in each file would depend on what its neighbour did in that instant.
 */
function headroom(): number {
  process.env[VARIABLE] ??= String(measure())
  return Number(process.env[VARIABLE])
}

/** A deadline, or a bound for a measured time, in milliseconds on an idle machine, scaled to this one. */
export function deadline(ms: number): number {
  return Math.ceil(ms * headroom())
}

function measure(): number {
  const spawns = median([spawn(), spawn(), spawn()]) / IDLE_SPAWN_MS
  const loops = median([timed(cpuLoop), timed(cpuLoop), timed(cpuLoop)]) / IDLE_LOOP_MS
  return Math.min(MAX_HEADROOM, SHARING * Math.max(1, spawns, loops))
}

function spawn(): number {
  return timed(() => spawnSync(process.execPath, ['-e', ''], { stdio: 'ignore' }))
}

function cpuLoop(): void {
  let hash = 0
  for (let i = 0; i < 10_000_000; i++) hash = (hash * 31 + i) | 0
  if (hash === 1) throw new Error('the sum of this loop is another one')
}

function timed(work: () => unknown): number {
  const start = performance.now()
  work()
  return performance.now() - start
}

function median(values: readonly number[]): number {
  return [...values].sort((a, b) => a - b)[values.length >> 1]!
}
