// Times a load of jobs for each message of its parent. The last release runs it too.
import { on } from 'node:events'
import { setTimeout as pause } from 'node:timers/promises'
import { run, workflow } from '../../index.ts'

const JOBS = process.env['GREENROOM_BENCH_BRIEF'] === undefined ? 500 : 50
const AT_ONCE = 32

let keys = 0
let left = 0
let gate = Promise.resolve()
let onLast = (): void => {}

async function work(): Promise<void> {
  await gate
  left -= 1
  if (left === 0) onLast()
}

const job = workflow(import.meta, 'job', (flow) => flow.step('step', work), { limits: { atOnce: AT_ONCE } })

async function enqueue(): Promise<void> {
  const end = keys + JOBS
  const loop = async (): Promise<void> => {
    while (keys < end) await job.get(String(keys++)).start()
  }
  await Promise.all(Array.from({ length: AT_ONCE }, loop))
}

/** Returns the milliseconds from a call of `begin` until the last job's end is stored. */
async function timeJobs(begin: () => unknown): Promise<number> {
  const began = performance.now()
  left = JOBS
  const last = new Promise<void>((resolve) => {
    onLast = resolve
  })
  await Promise.all([last, begin()])
  while ((await job.count({ where: { status: 'running' } })) > 0) await pause(1)
  return performance.now() - began
}

async function backlog(): Promise<number> {
  const { promise, resolve } = Promise.withResolvers<void>()
  gate = promise
  await enqueue()
  return await timeJobs(resolve)
}

const LOADS = { together: () => timeJobs(enqueue), backlog }

export type JobLoad = keyof typeof LOADS

const messages = on(process, 'message', { close: ['disconnect'] }) as AsyncIterable<[JobLoad]>
await run(
  async () => {
    for await (const [load] of messages) process.send!(await LOADS[load]())
  },
  { modules: [job], store: process.argv[2]!, logLevel: 'error' },
)
