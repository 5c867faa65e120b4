// The loads that every queue gets.
import { setTimeout as pause } from 'node:timers/promises'
import type { Reading } from '../../driver.ts'
import { median } from '../../timing/statistics.ts'
import { AT_ONCE } from '../workflow-rivals.ts'
import { allowJobs, type JobSize, nextJobs, setJobSize } from './work.ts'

export const JOBS: number = scaled(5_000)
/** Until about this many have run, V8 is still compiling. */
export const WARM_JOBS: number = scaled(20_000)
export const BULK_JOBS: number = scaled(1_000)
const IDLE_JOBS = scaled(100)
/** The rest before each job of an idle queue. */
const IDLE_MS = 20
const POLL_MS = 5

/** A queue whose workers are running. */
export interface Queue {
  /** Resolves when the job is stored. */
  enqueue(): Promise<unknown>
  /** Stores several jobs with one call. A queue that has no such call gets that many calls at once. */
  enqueueMany?(count: number): Promise<unknown>
  /** Whether the store still lacks the end of a job that has run. */
  isBusy(): Promise<boolean>
  /** Updates the planner's statistics, as autovacuum does for a backlog that is a minute old. */
  analyze?(): Promise<unknown>
}

/** Each takes a few seconds. */
export const JOB_SIZES: Readonly<Record<string, JobSize & { readonly jobs: number }>> = {
  'waits 10 ms': { waitMs: 10, jobs: 5_000 },
  'waits 100 ms': { waitMs: 100, jobs: 1_000 },
  'waits 300 ms': { waitMs: 300, jobs: 800 },
  'computes 1 ms': { computeMs: 1, jobs: 2_000 },
  'computes 4 ms': { computeMs: 4, jobs: 1_000 },
  'computes 20 ms': { computeMs: 20, jobs: 250 },
}

/** Each warms its queue up first. */
export const LOADS = { together: warmed(together), bulk: warmed(bulk), backlog: warmed(backlog), idle, sizes }
export type LoadName = keyof typeof LOADS

export function scaled(count: number): number {
  return process.env['GREENROOM_BENCH_BRIEF'] === undefined ? count : count / 50
}

export async function enqueueAll(queue: Queue, count: number): Promise<void> {
  let started = 0
  const loop = async (): Promise<void> => {
    while (started < count) {
      started += 1
      await queue.enqueue()
    }
  }
  await Promise.all(Array.from({ length: AT_ONCE }, loop))
}

/** Enqueues jobs while they run, and waits until their ends are stored. */
export async function runJobs(queue: Queue, count: number): Promise<void> {
  await Promise.all([nextJobs(count), enqueueAll(queue, count)])
  await untilIdle(queue)
}

export async function buildBacklog(queue: Queue, count: number): Promise<void> {
  allowJobs(0)
  await enqueueAll(queue, count)
}

export async function drainBacklog(queue: Queue, count: number): Promise<void> {
  const allHaveRun = nextJobs(count)
  allowJobs(Infinity)
  await allHaveRun
  await untilIdle(queue)
}

export async function untilIdle(queue: Queue): Promise<void> {
  while (await queue.isBusy()) await pause(POLL_MS)
}

/** Warms up with the load itself, because each load runs other code. */
function warmed(load: (queue: Queue) => Promise<number>): (queue: Queue) => Promise<Reading> {
  return async (queue) => {
    for (let left = WARM_JOBS; left > 0; left -= JOBS) await load(queue)
    return { value: await load(queue) }
  }
}

export async function together(queue: Queue): Promise<number> {
  return await jobsPerSecond(JOBS, () => runJobs(queue, JOBS))
}

/** The rate in bulk, for each size of job. */
async function sizes(queue: Queue): Promise<Reading> {
  await bulk(queue, WARM_JOBS)
  const rates: Record<string, number> = {}
  for (const [name, size] of Object.entries(JOB_SIZES)) {
    setJobSize(size)
    rates[name] = await bulk(queue, scaled(size.jobs))
  }
  return rates
}

async function bulk(queue: Queue, count = JOBS): Promise<number> {
  return await jobsPerSecond(count, async () => {
    const allHaveRun = nextJobs(count)
    for (let left = count; left > 0; left -= BULK_JOBS) await enqueueMany(queue, Math.min(left, BULK_JOBS))
    await allHaveRun
    await untilIdle(queue)
  })
}

async function enqueueMany(queue: Queue, count: number): Promise<void> {
  await (queue.enqueueMany?.(count) ?? Promise.all(Array.from({ length: count }, () => queue.enqueue())))
}

async function backlog(queue: Queue): Promise<number> {
  await buildBacklog(queue, JOBS)
  await queue.analyze?.()
  return await jobsPerSecond(JOBS, () => drainBacklog(queue, JOBS))
}

/** The median of the milliseconds from the call that enqueues a job to its start. */
async function idle(queue: Queue): Promise<Reading> {
  await runJobs(queue, WARM_JOBS)
  const samples: number[] = []
  while (samples.length < IDLE_JOBS) {
    await pause(IDLE_MS)
    const began = performance.now()
    const [ranAt] = await Promise.all([nextJobs(1), queue.enqueue()])
    samples.push(ranAt - began)
  }
  return { value: median(samples) }
}

async function jobsPerSecond(count: number, runAll: () => Promise<void>): Promise<number> {
  const began = performance.now()
  await runAll()
  return (1_000 * count) / (performance.now() - began)
}
