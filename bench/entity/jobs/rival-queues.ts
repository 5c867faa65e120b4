// Other people's queues. Each starts a server of its own, and ends with the stack that it is given.
import { startDatabase } from '../database.ts'
import { AT_ONCE, launchDbos, load, loadDbos } from '../workflow-rivals.ts'
import type { Queue } from './loads.ts'
import { startRedis } from '../../../test/support/redis.ts'
import { work } from './work.ts'

/** DBOS polls a queue each second by default, which would allow only 32 jobs a second. */
const DBOS_POLL_MS = 10
/** pg-boss is woken this often. Its own shortest poll is 500 ms, and its NOTIFY costs a third of its rate. */
const BOSS_POLL_MS = 100
/** The jobs that pg-boss and batched graphile-worker fetch at a time. */
const BATCH = 500
const GRAPHILE_BATCHES = { localQueue: { size: BATCH }, completeJobBatchDelay: 0, failJobBatchDelay: 0 }

type Methods<Name extends string, Result = void> = Record<Name, (...args: unknown[]) => Promise<Result>>
type Class<Instance> = new (...args: unknown[]) => Instance

interface Graphile
  extends Methods<'run', Methods<'addJob' | 'stop'>>, Methods<'makeWorkerUtils', Methods<'addJobs' | 'release'>> {
  Logger: Class<unknown>
}

interface Boss {
  PgBoss: Class<
    Methods<'start' | 'createQueue' | 'send' | 'insert' | 'stop'> &
      Methods<'work', string> & { notifyWorker(id: string): void }
  >
}

interface Bullmq {
  Queue: Class<
    Methods<'add' | 'addBulk' | 'waitUntilReady' | 'setGlobalConcurrency' | 'close'> & Methods<'getActiveCount', number>
  >
  Worker: Class<Methods<'close'>>
  createPostgresBackend: unknown
}

export const RIVALS = {
  boss: startBoss,
  graphile: (stack: AsyncDisposableStack): Promise<Queue> => startGraphile(stack, {}),
  batched: (stack: AsyncDisposableStack): Promise<Queue> => startGraphile(stack, GRAPHILE_BATCHES),
  dbos: startDbosQueue,
  bullmqPostgres: startBullmqOnPostgres,
  bullmqPostgresGlobal: (stack: AsyncDisposableStack): Promise<Queue> => startBullmqOnPostgres(stack, AT_ONCE),
  bullmq: startBullmqOnRedis,
  bullmqGlobal: (stack: AsyncDisposableStack): Promise<Queue> => startBullmqOnRedis(stack, AT_ONCE),
}
export type RivalName = keyof typeof RIVALS

async function startBoss(stack: AsyncDisposableStack): Promise<Queue> {
  const { PgBoss } = (await load('pg-boss', '12.45.0')) as Boss
  const { url, ...checks } = await openDatabase(stack, "pgboss.job where state = 'active'")
  const boss = new PgBoss({ connectionString: url })
  await boss.start()
  stack.defer(() => boss.stop())
  await boss.createQueue('jobs')
  const worker = await boss.work('jobs', { batchSize: BATCH, burstWhenBatchFull: true }, async (jobs: unknown[]) => {
    for (let first = 0; first < jobs.length; first += AT_ONCE)
      await Promise.all(jobs.slice(first, first + AT_ONCE).map(work))
  })
  stack.use(setInterval(() => boss.notifyWorker(worker), BOSS_POLL_MS))
  return { ...checks, enqueue: () => boss.send('jobs'), enqueueMany: (count) => boss.insert('jobs', copies(count, {})) }
}

async function startGraphile(stack: AsyncDisposableStack, worker: object): Promise<Queue> {
  const { run, makeWorkerUtils, Logger } = (await load('graphile-worker', '0.18.1')) as Graphile
  const { url, ...checks } = await openDatabase(stack, 'graphile_worker.jobs')
  const runner = await run({
    connectionString: url,
    concurrency: AT_ONCE,
    noHandleSignals: true,
    logger: new Logger(() => () => {}),
    taskList: { job: work },
    preset: { worker },
  })
  stack.defer(() => runner.stop())
  const utils = await makeWorkerUtils({ connectionString: url })
  stack.defer(() => utils.release())
  return {
    ...checks,
    enqueue: () => runner.addJob('job'),
    enqueueMany: (count) => utils.addJobs(copies(count, { identifier: 'job', payload: {} })),
  }
}

async function startDbosQueue(stack: AsyncDisposableStack): Promise<Queue> {
  const DBOS = await loadDbos()
  const { url, ...checks } = await openDatabase(stack, "dbos.workflow_status where status = 'PENDING'")
  const job = DBOS.registerWorkflow(() => DBOS.runStep(work, { name: 'step' }), { name: 'job' })
  await launchDbos(DBOS, url)
  stack.defer(() => DBOS.shutdown())
  await DBOS.registerQueue('jobs', { globalConcurrency: AT_ONCE, minPollingIntervalMs: DBOS_POLL_MS })
  return { ...checks, enqueue: DBOS.startWorkflow(job, { queueName: 'jobs' }) }
}

async function startBullmqOnRedis(stack: AsyncDisposableStack, globalLimit?: number): Promise<Queue> {
  return await startBullmq(stack, 'redis', { host: '127.0.0.1', port: await startRedis(stack) }, globalLimit)
}

async function startBullmqOnPostgres(stack: AsyncDisposableStack, globalLimit?: number): Promise<Queue> {
  const postgres = stack.use(await startDatabase())
  const queue = await startBullmq(stack, 'postgres', { connectionString: postgres.url, migrate: true }, globalLimit)
  return { ...queue, analyze: () => postgres.sql('analyze') }
}

async function startBullmq(
  stack: AsyncDisposableStack,
  on: 'redis' | 'postgres',
  connection: object,
  globalLimit: number | undefined,
): Promise<Queue> {
  const bullmq = (await load('bullmq', '6.9.14', 'ioredis@6.2.0', 'pg@8.23.1')) as Bullmq
  const backend = on === 'postgres' ? bullmq.createPostgresBackend : undefined
  const queue = new bullmq.Queue('jobs', { connection }, backend)
  stack.defer(() => queue.close())
  await queue.waitUntilReady()
  if (globalLimit !== undefined) await queue.setGlobalConcurrency(globalLimit)
  const worker = new bullmq.Worker('jobs', work, { connection, concurrency: AT_ONCE }, backend)
  stack.defer(() => worker.close())
  return {
    enqueue: () => queue.add('job', {}),
    enqueueMany: (count) => queue.addBulk(copies(count, { name: 'job', data: {} })),
    isBusy: async () => (await queue.getActiveCount()) > 0,
  }
}

function copies(count: number, job: object): object[] {
  return Array.from({ length: count }, () => ({ ...job }))
}

/** @param openJobs the table and condition of the jobs whose ends are not stored */
async function openDatabase(
  stack: AsyncDisposableStack,
  openJobs: string,
): Promise<Omit<Queue, 'enqueue'> & { url: string }> {
  const postgres = stack.use(await startDatabase())
  const client = stack.use(await postgres.connect())
  return {
    url: postgres.url,
    isBusy: async () => (await client.query(`select from ${openJobs} limit 1`)).rows.length > 0,
    analyze: () => client.query('analyze'),
  }
}
