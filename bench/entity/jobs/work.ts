// The work of every job in this process, whatever its queue. A job only counts itself, unless it is held or has a size.
import { setTimeout as pause } from 'node:timers/promises'

export interface JobSize {
  readonly waitMs?: number
  readonly computeMs?: number
}

let size: JobSize = {}
let ran = 0
let allowed = Infinity
let gate = Promise.withResolvers<void>()
let awaited: { count: number; resolve: (at: number) => void } | undefined

export async function work(): Promise<void> {
  while (isHeld()) await gate.promise
  if (size.waitMs !== undefined) await pause(size.waitMs)
  if (size.computeMs !== undefined) compute(size.computeMs)
  ran += 1
  if (ran === awaited?.count) awaited.resolve(performance.now())
}

export function setJobSize(next: JobSize): void {
  size = next
}

export function jobsRun(): number {
  return ran
}

/** Lets so many more jobs run. Later ones wait in their slots, so that a backlog builds up behind them. */
export function allowJobs(count: number): void {
  allowed = ran + count
  gate.resolve()
  gate = Promise.withResolvers()
}

/** Waits for so many more jobs. Returns when the last one ran, by `performance.now()`. */
export async function nextJobs(count: number): Promise<number> {
  return await new Promise((resolve) => {
    awaited = { count: ran + count, resolve }
  })
}

function compute(ms: number): void {
  const until = performance.now() + ms
  while (performance.now() < until) continue
}

function isHeld(): boolean {
  return ran >= allowed
}
