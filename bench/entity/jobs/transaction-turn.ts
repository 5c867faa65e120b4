// Compares a start in a transaction with graphile-worker's add_job, on one connection and with no worker of either.
import assert from 'node:assert/strict'
import pg from 'pg'
import { run } from '../../../index.ts'
import { median } from '../../timing/statistics.ts'
import { startDatabase } from '../database.ts'
import { load } from '../workflow-rivals.ts'
import { job } from './job-workflows.ts'
import { JOBS, scaled } from './loads.ts'

interface Graphile {
  runMigrations(options: object): Promise<void>
  Logger: new (factory: unknown) => unknown
}

const WARM_TURNS = scaled(3_000)

const WAYS = {
  ours: (key: string) => job.get(key).with({ transaction: client }).start(key),
  sql: (key: string) => client.query('select greenroom.start($1, $2, $3)', ['job', key, JSON.stringify([key])]),
  graphile: (key: string) => client.query('select graphile_worker.add_job($1, $2)', ['job', JSON.stringify({ key })]),
}
type Way = keyof typeof WAYS

/** Milliseconds of the call that enqueues, and of its whole transaction. */
interface Times {
  readonly way: Way
  readonly call: number
  readonly whole: number
}

let keys = 0

async function transact(way: Way): Promise<Times> {
  keys += 1
  const begunAt = performance.now()
  await client.query('begin')
  await client.query('insert into documents values ($1)', [keys])
  const calledAt = performance.now()
  await WAYS[way](String(keys))
  const call = performance.now() - calledAt
  await client.query('commit')
  return { way, call, whole: performance.now() - begunAt }
}

async function takeTurns(count: number): Promise<Times[]> {
  const times: Times[] = []
  for (let turn = 0; turn < count; turn++) for (const way of Object.keys(WAYS) as Way[]) times.push(await transact(way))
  return times
}

async function compare(): Promise<Record<string, number>> {
  await takeTurns(WARM_TURNS)
  const times = await takeTurns(JOBS)
  assert.equal((await client.query('select from greenroom.timers')).rowCount, 2 * (WARM_TURNS + JOBS))
  const ms = (way: Way, part: 'call' | 'whole' = 'call'): number =>
    median(times.filter((one) => one.way === way).map((one) => one[part]))
  return {
    ours: ms('ours'),
    graphile: ms('graphile'),
    times: ms('ours') / ms('graphile'),
    sqlTimes: ms('sql') / ms('graphile'),
    wholeTimes: ms('ours', 'whole') / ms('graphile', 'whole'),
  }
}

await using postgres = await startDatabase()
const graphile = (await load('graphile-worker', '0.18.1')) as Graphile
await graphile.runMigrations({ connectionString: postgres.url, logger: new graphile.Logger(() => () => {}) })
const client = new pg.Client(postgres.url)
await client.connect()
await client.query('create table documents (id integer primary key)')
console.log(JSON.stringify(await run(compare, { store: postgres.url })))
await client.end()
