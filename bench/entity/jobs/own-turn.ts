// Gives greenroom one load, and prints the reading: node bench/entity/jobs/own-turn.ts waiting 10000
import assert from 'node:assert/strict'
import { setTimeout as pause } from 'node:timers/promises'
import { openNursery, type Portal, run } from '../../../index.ts'
import type { Reading } from '../../driver.ts'
import { memory } from '../counters.ts'
import { databaseCpu, startDatabase } from '../database.ts'
import { cpu, gauges } from '../stations.ts'
import { deletedJob, type Job, job, jobCounts, tenantJob } from './job-workflows.ts'
import {
  buildBacklog,
  BULK_JOBS,
  drainBacklog,
  enqueueAll,
  JOBS,
  LOADS,
  type Queue,
  runJobs,
  scaled,
  together,
  untilIdle,
  WARM_JOBS,
} from './loads.ts'
import { allowJobs, jobsRun, nextJobs } from './work.ts'

/** One job of a tenant has its slot, and the other waits. */
const JOBS_OF_TENANT = 2
/** Fewer tenants get more backlogs, so that each turn has this many jobs. */
const TENANT_JOBS = scaled(20_000)
const COMPARED_STARTS = scaled(40_000)
const COUNT_POLL_MS = 50

const TURNS = {
  together: () => compared(job, LOADS.together),
  deleted: () => compared(deletedJob, whileDeleting),
  bulk: () => compared(job, LOADS.bulk),
  backlog: () => compared(job, LOADS.backlog),
  idle: () => compared(job, LOADS.idle),
  sizes: () => compared(job, LOADS.sizes),
  starts: () => asReplica(job, compareStarts),
  waiting: (count: number) => asReplica(job, () => withWaiting(scaled(count))),
  tenants: (count: number) => asReplica(tenantJob, () => withTenants(scaled(count))),
  replicas: (count: number) => asReplica(job, () => withChildren(count - 1, count)),
  remote: (count: number) => run(() => withChildren(count, count)),
}
export type OwnTurn = keyof typeof TURNS

let keys = 0

function queueOf(of: Job, tenants = 1): Queue {
  const nextStart = (): [key: string, tenant: string] => {
    keys += 1
    return [String(keys), String(keys % tenants)]
  }
  return {
    enqueue() {
      const [key, tenant] = nextStart()
      return of.get(key).start(tenant)
    },
    enqueueMany: (count) => of.startMany(Array.from({ length: count }, nextStart)),
    isBusy: async () => (await of.count({ where: { status: 'running' } })) > 0,
    analyze: () => postgres.sql('analyze'),
  }
}

async function asReplica(of: Job, measure: () => Promise<Reading>): Promise<Reading> {
  return await run(measure, { modules: [of], store: postgres.url, logLevel: 'error' })
}

async function compared(of: Job, load: (queue: Queue) => Promise<Reading>): Promise<Reading> {
  return await asReplica(of, () => load(queueOf(of)))
}

/** The CPU time of a start, in `startMany` and in as many single calls at once. No job runs meanwhile. */
async function compareStarts(): Promise<Reading> {
  const queue = queueOf(job)
  const inBulk = (): Promise<unknown> => queue.enqueueMany!(BULK_JOBS)
  const singly = (): Promise<unknown> => Promise.all(Array.from({ length: BULK_JOBS }, () => queue.enqueue()))
  allowJobs(0)
  for (let left = WARM_JOBS; left > 0; left -= BULK_JOBS) await inBulk().then(singly)
  let [many, single] = [0, 0]
  for (let left = COMPARED_STARTS; left > 0; left -= BULK_JOBS) {
    many += await cpuOf(inBulk)
    single += await cpuOf(singly)
  }
  allowJobs(Infinity)
  return { many: many / COMPARED_STARTS, single: single / COMPARED_STARTS, times: many / single }
}

/** An ended run stays for some seconds. So this measures once earlier runs are deleted as fast as new ones end. */
async function whileDeleting(queue: Queue): Promise<Reading> {
  const countDeleted = async (): Promise<number> => keys - (await deletedJob.count())
  while ((await countDeleted()) < WARM_JOBS) await runJobs(queue, JOBS)
  return { value: await together(queue) }
}

/** Runs jobs from the head of a backlog, and adds as many to its tail. */
async function withWaiting(count: number): Promise<Reading> {
  const queue = queueOf(job)
  await runJobs(queue, WARM_JOBS)
  await buildBacklog(queue, count)
  // The server would otherwise do this during the turn.
  for (const sql of ['vacuum analyze', 'checkpoint']) await postgres.sql(sql)
  const used = await cpuOf(async () => {
    allowJobs(JOBS)
    await Promise.all([nextJobs(JOBS), enqueueAll(queue, JOBS)])
  })
  const { heap } = memory()
  // The replica's drain waits for the steps that are held.
  allowJobs(Infinity)
  return { cpu: used / JOBS, heap }
}

/** Builds and drains backlogs in which every tenant has jobs. The heap is that of the last backlog. */
async function withTenants(count: number): Promise<Reading> {
  const queue = queueOf(tenantJob, count)
  const size = JOBS_OF_TENANT * count
  await runJobs(queue, WARM_JOBS)
  let [used, heap] = [0, 0]
  for (let left = TENANT_JOBS; left > 0; left -= size) {
    used += await cpuOf(() => buildBacklog(queue, size))
    if (left === size) heap = memory().heap
    used += await cpuOf(() => drainBacklog(queue, size))
  }
  return { cpu: used / TENANT_JOBS, heap }
}

/** Enqueues jobs in this process, while child processes serve them. @param replicas includes this process, if it is one */
async function withChildren(count: number, replicas: number): Promise<Reading> {
  let used = 0
  await openNursery(async (nursery) => {
    const options = { modules: [job, gauges, jobCounts], store: postgres.url }
    const children: Portal[] = []
    while (children.length < count) children.push(await nursery.startActor(`replica${children.length}`, options))
    await runEverywhere(replicas * WARM_JOBS, children)
    used = await cpuOf(() => runEverywhere(JOBS, children), children)
    for (const child of children) assert.ok((await child.run(jobsRun)) > 0, 'a replica has run no job')
    nursery.cancel()
  })
  return { cpu: used / JOBS }
}

async function runEverywhere(count: number, children: readonly Portal[]): Promise<void> {
  const queue = queueOf(job)
  await enqueueAll(queue, count)
  const total = keys
  while ((await sumOf(jobsRun, children)) < total) await pause(COUNT_POLL_MS)
  await untilIdle(queue)
  assert.equal(await sumOf(jobsRun, children), total, 'a job has run twice')
}

/** Microseconds of CPU time in this process, its children and PostgreSQL. */
async function cpuOf(load: () => Promise<unknown>, children: readonly Portal[] = []): Promise<number> {
  const read = async (): Promise<number> => (await sumOf(cpu, children)) + databaseCpu(postgres)
  const before = await read()
  await load()
  return (await read()) - before
}

async function sumOf(gauge: () => number, children: readonly Portal[]): Promise<number> {
  const values = await Promise.all(children.map((child) => child.run(gauge)))
  return values.reduce((sum, value) => sum + value, gauge())
}

await using postgres = await startDatabase()
console.log(JSON.stringify(await TURNS[process.argv[2] as OwnTurn](Number(process.argv[3]))))
