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
  drainBacklog,
  enqueueAll,
  JOBS,
  LOADS,
  type Queue,
  runJobs,
  scaled,
  untilIdle,
  WARM_JOBS,
} from './loads.ts'
import { allowJobs, jobsRun, nextJobs } from './work.ts'

/** One job of a tenant has its slot, and the other waits. */
const JOBS_OF_TENANT = 2
/** Fewer tenants get more backlogs, so that each turn has this many jobs. */
const TENANT_JOBS = scaled(20_000)
const COUNT_POLL_MS = 50

const TURNS = {
  together: () => compared(job, LOADS.together),
  deleted: () => compared(deletedJob, whileDeleting),
  bulk: () => compared(job, LOADS.bulk),
  backlog: () => compared(job, LOADS.backlog),
  idle: () => compared(job, LOADS.idle),
  waiting: (count: number) => asReplica(job, () => withWaiting(scaled(count))),
  tenants: (count: number) => asReplica(tenantJob, () => withTenants(scaled(count))),
  replicas: (count: number) => asReplica(job, () => withChildren(count - 1, count)),
  remote: (count: number) => run(() => withChildren(count, count)),
}
export type OwnTurn = keyof typeof TURNS

let keys = 0

function queueOf(of: Job, tenants = 1): Queue {
  return {
    enqueue() {
      keys += 1
      return of.get(String(keys)).start(String(keys % tenants))
    },
    isBusy: async () => (await of.count({ where: { status: 'running' } })) > 0,
    analyze: () => postgres.sql('analyze'),
  }
}

async function asReplica(of: Job, measure: () => Promise<Reading>): Promise<Reading> {
  return await run(measure, { modules: [of], store: postgres.url, logLevel: 'error' })
}

async function compared(of: Job, load: (queue: Queue) => Promise<number>): Promise<Reading> {
  return await asReplica(of, async () => {
    const queue = queueOf(of)
    await runJobs(queue, WARM_JOBS)
    return { value: await load(queue) }
  })
}

/** An ended run stays for some seconds. So this measures once earlier runs are deleted as fast as new ones end. */
async function whileDeleting(queue: Queue): Promise<number> {
  const countDeleted = async (): Promise<number> => keys - (await deletedJob.count())
  while ((await countDeleted()) < WARM_JOBS) await runJobs(queue, WARM_JOBS)
  return await LOADS.together(queue)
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
async function cpuOf(load: () => Promise<void>, children: readonly Portal[] = []): Promise<number> {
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
