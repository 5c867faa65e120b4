// The same workflows in DBOS, and the same jobs in graphile-worker.
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { installTools } from '../../test/support/installed.ts'

/** Runs at once, jobs at once, and starts of jobs in flight. */
export const AT_ONCE = 32
export const RESULT: string = 'x'.repeat(100)
/** DBOS polls a queue each second by default, which would allow only 32 jobs a second. */
const DBOS_POLL_MS = 10

export interface Engine {
  /** Runs one workflow of so many steps to its end. Returns their number. */
  steps(count: number): Promise<number>
  /** Runs one workflow with so many children of one step. Returns the number of their results. */
  children(count: number): Promise<number>
  /** Queues so many jobs of one step, and waits until all have run. */
  jobs(count: number): Promise<void>
}

type Task<Args extends unknown[], Result> = (...args: Args) => Promise<Result>

interface Dbos {
  setConfig(config: object): void
  launch(): Promise<void>
  shutdown(): Promise<void>
  registerQueue(name: string, options: object): Promise<unknown>
  registerWorkflow<Args extends unknown[], Result>(fn: Task<Args, Result>, config: object): Task<Args, Result>
  runStep<Result>(fn: Task<[], Result>, config: object): Promise<Result>
  startWorkflow<Args extends unknown[], Result>(
    fn: Task<Args, Result>,
    options?: object,
  ): Task<Args, { getResult: Task<[], Result> }>
}

interface Graphile {
  Logger: new (factory: () => () => void) => unknown
  run: Task<[object], { addJob: Task<[string], unknown>; stop: Task<[], void> }>
}

let onJob = (): void => {}

/** The work of every job. */
export function noteJob(): void {
  onJob()
}

/** Starts jobs, a few at a time, and waits until each has run. */
export async function startAll(count: number, start: Task<[], unknown>): Promise<void> {
  const allHaveRun = Promise.withResolvers<void>()
  let [started, ran] = [0, 0]
  onJob = () => {
    ran += 1
    if (ran === count) allHaveRun.resolve()
  }
  const loop = async (): Promise<void> => {
    while (started < count) {
      started += 1
      await start()
    }
  }
  await Promise.all([...Array.from({ length: AT_ONCE }, loop), allHaveRun.promise])
}

/** @param hasQueue a queue that polls this often would slow the other measures */
export async function startDbos(url: string, hasQueue: boolean): Promise<Engine & AsyncDisposable> {
  const { DBOS } = (await load('@dbos-inc/dbos-sdk', '5.3.0')) as { DBOS: Dbos }
  const takeSteps = async (count: number): Promise<number> => {
    for (let step = 0; step < count; step++) await DBOS.runStep(async () => RESULT, { name: 'step' })
    return count
  }
  const steps = DBOS.registerWorkflow(takeSteps, { name: 'steps' })
  const startChildren = async (count: number): Promise<number> => {
    const handles = []
    for (let child = 0; child < count; child++) handles.push(await DBOS.startWorkflow(steps)(1))
    const results = []
    for (const handle of handles) results.push(await handle.getResult())
    return results.length
  }
  const children = DBOS.registerWorkflow(startChildren, { name: 'parent' })
  const job = DBOS.registerWorkflow(() => DBOS.runStep(async () => noteJob(), { name: 'step' }), { name: 'job' })
  DBOS.setConfig({ name: 'bench', systemDatabaseUrl: url, logLevel: 'error', runAdminServer: false })
  await DBOS.launch()
  if (hasQueue) await DBOS.registerQueue('jobs', { globalConcurrency: AT_ONCE, minPollingIntervalMs: DBOS_POLL_MS })
  return {
    steps: async (count) => await steps(count),
    children: async (count) => await children(count),
    jobs: async (count) => await startAll(count, DBOS.startWorkflow(job, { queueName: 'jobs' })),
    [Symbol.asyncDispose]: async () => await DBOS.shutdown(),
  }
}

export async function startGraphile(url: string): Promise<Pick<Engine, 'jobs'> & AsyncDisposable> {
  const { run, Logger } = (await load('graphile-worker', '0.17.3')) as Graphile
  const runner = await run({
    connectionString: url,
    concurrency: AT_ONCE,
    noHandleSignals: true,
    logger: new Logger(() => () => {}),
    taskList: { job: noteJob },
  })
  return {
    jobs: async (count) => await startAll(count, () => runner.addJob('job')),
    [Symbol.asyncDispose]: async () => await runner.stop(),
  }
}

async function load(name: string, version: string): Promise<unknown> {
  return createRequire(join(await installTools(`${name}@${version}`), 'index.js'))(name)
}
