import { between, pick, type Rng } from '../simulator/rng.ts'

/** The size of a soak. It runs in rounds, and memory is sampled between them. */
export interface SoakSize {
  /** At least 8: the first half has the three reboots, and a round in which the last host warms up. */
  readonly rounds: number
  /** Short-lived actors in all. */
  readonly actors: number
  /** Jobs that each host submits at once in a round, beside {@link LONG_JOBS}. */
  readonly quickJobs: number
  /** The length of one job in the first round. */
  readonly longestJobMs: number
  /** The upper bound for all other jobs. */
  readonly maxJobMs: number
  /** The longest time for which a rebooting host is off. */
  readonly maxDowntimeMs: number
}

export const FULL: SoakSize = {
  rounds: 16,
  actors: 5_000,
  quickJobs: 60,
  longestJobMs: 20_000,
  maxJobMs: 20_000,
  maxDowntimeMs: 25_000,
}
export const SHORT: SoakSize = {
  rounds: 8,
  actors: 90,
  quickJobs: 10,
  longestJobMs: 13_000,
  maxJobMs: 1_000,
  maxDowntimeMs: 2_000,
}

const LONG_JOBS = 4
const QUICK_JOB_MS = 10
const MIN_BYTES = 1_000
const MAX_BYTES = 20_000_000
/** The share of short-lived actors that are placed through a host, and of those that call a worker. */
const SHARE = 0.1

export interface Job {
  readonly worker: string
  readonly ms: number
  readonly bytes: number
}

/** A short-lived actor, which looks up another actor and calls it. */
export interface Visit {
  readonly target: string
  readonly on?: string
}

/** What one host does in one round. */
export interface Round {
  readonly jobs: readonly Job[]
  readonly visits: readonly Visit[]
  /** Looked up again and again until the round ends. */
  readonly names: readonly string[]
}

export function workersOf(root: string): string[] {
  return [`${root}/a`, `${root}/b`]
}

/** @param withExtremes adds the longest job with the largest value */
export function planRound(
  rng: Rng,
  size: SoakSize,
  roots: readonly string[],
  actors: number,
  withExtremes: boolean,
): Round {
  const workers = roots.flatMap(workersOf)
  const job = (maxMs: number): Job => ({
    worker: pick(rng, workers)!,
    ms: skewed(rng, 1, maxMs),
    bytes: skewed(rng, MIN_BYTES, MAX_BYTES),
  })
  return {
    jobs: [
      ...(withExtremes ? [{ worker: workers.at(-1)!, ms: size.longestJobMs, bytes: MAX_BYTES }] : []),
      ...Array.from({ length: LONG_JOBS }, () => job(size.maxJobMs)),
      ...Array.from({ length: size.quickJobs }, () => job(QUICK_JOB_MS)),
    ],
    visits: Array.from({ length: actors }, () => ({
      target: pick(rng, rng() < SHARE ? workers : roots)!,
      ...(rng() < SHARE ? { on: pick(rng, roots)! } : {}),
    })),
    names: [...roots, ...workers],
  }
}

/** When in its round a host loses power, and for how long. */
export function planReboot(rng: Rng, size: SoakSize): { afterMs: number; downtimeMs: number } {
  return { afterMs: between(rng, 500, 2_000), downtimeMs: between(rng, 500, size.maxDowntimeMs) }
}

/** Covers every order of magnitude, the small ones more often. */
function skewed(rng: Rng, low: number, high: number): number {
  return Math.round(low * (high / low) ** (rng() ** 1.5))
}
