// Compares job queues. Each turn has a new process and a new server, so that no queue pays for another's polls or garbage.
import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { type Reading, serve } from '../../driver.ts'
import type { LoadName } from './loads.ts'
import type { OwnTurn } from './own-turn.ts'
import type { RivalName } from './rival-queues.ts'

const ON_POSTGRES: readonly RivalName[] = [
  'batched',
  'boss',
  'graphile',
  'bullmqPostgres',
  'bullmqPostgresGlobal',
  'dbos',
]

const COMPARISONS = {
  together: compareWithDeletion,
  bulk: () => compareRates('bulk'),
  backlog: () => compareRates('backlog'),
  idle: compareIdle,
  sizes: compareJobSizes,
  starts: () => takeTurn('own-turn.ts', 'starts'),
  transaction: () => takeTurn('transaction-turn.ts'),
  replicas: () => compareSizes('replicas', 1, 3),
  remote: () => compareSizes('remote', 1, 3),
  waiting: () => compareSizes('waiting', 10_000, 100_000),
  tenants: () => compareSizes('tenants', 1_000, 10_000),
}

const released = new AbortController()

async function compareWithDeletion(): Promise<Reading> {
  const deleted = await ownValue('deleted')
  const rates = await compareRates('together')
  return { ...rates, deleted, deletedOverBest: deleted / rates['best']! }
}

async function compareRates(load: LoadName): Promise<Reading> {
  const bullmq = await rivalValue(load, 'bullmq')
  const bullmqGlobal = await rivalValue(load, 'bullmqGlobal')
  const ours = await ownValue(load)
  const rates: Record<string, number> = {}
  for (const rival of ON_POSTGRES) rates[rival] = await rivalValue(load, rival)
  const best = Math.max(...Object.values(rates))
  const ratios = { overBest: ours / best, overDbos: ours / rates['dbos']!, overBullmq: ours / bullmq }
  return { ...rates, ...ratios, ours, best, bullmq, bullmqGlobal, overBullmqGlobal: ours / bullmqGlobal }
}

/** For each size of job, our rate over that of the faster batched queue. */
async function compareJobSizes(): Promise<Reading> {
  const batched = await takeTurn('rival-turn.ts', 'sizes', 'batched')
  const ours = await takeTurn('own-turn.ts', 'sizes')
  const boss = await takeTurn('rival-turn.ts', 'sizes', 'boss')
  return Object.fromEntries(
    Object.entries(ours).map(([size, rate]) => [size, rate / Math.max(batched[size]!, boss[size]!)]),
  )
}

async function compareIdle(): Promise<Reading> {
  const ours = await ownValue('idle')
  const graphile = await rivalValue('idle', 'graphile')
  return { ours, graphile, times: ours / graphile }
}

async function compareSizes(turn: OwnTurn, smallSize: number, largeSize: number): Promise<Reading> {
  const small = await takeTurn('own-turn.ts', turn, String(smallSize))
  const large = await takeTurn('own-turn.ts', turn, String(largeSize))
  const reading: Record<string, number> = {}
  for (const metric of Object.keys(small)) {
    reading[`${metric}Small`] = small[metric]!
    reading[`${metric}Large`] = large[metric]!
    reading[`${metric}Times`] = large[metric]! / small[metric]!
  }
  return reading
}

async function ownValue(turn: OwnTurn): Promise<number> {
  return (await takeTurn('own-turn.ts', turn))['value']!
}

async function rivalValue(load: LoadName, rival: RivalName): Promise<number> {
  return (await takeTurn('rival-turn.ts', load, rival))['value']!
}

async function takeTurn(file: string, ...args: string[]): Promise<Reading> {
  const path = fileURLToPath(new URL(file, import.meta.url))
  const { stdout, stderr } = await promisify(execFile)(process.execPath, [path, ...args], { signal: released.signal })
  process.stderr.write(stderr)
  return JSON.parse(stdout) as Reading
}

await serve(
  async (command) => {
    if (command.type !== 'jobs') throw new Error('this pair measures only jobs')
    return await COMPARISONS[command.what]()
  },
  new Promise(() => {}),
)
released.abort()
