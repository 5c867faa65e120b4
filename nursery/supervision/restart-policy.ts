/**
 * Pure restart decisions: which children restart, in what order, how often and when. Terms and rules follow
 * Erlang/OTP's `supervisor`, with backoff added.
 */
import type { Checked } from '../../node/input/read-options.ts'
import type { Milliseconds } from '../../node/scopes/times.ts'
import type { ExitKind } from '../process/actor-process.ts'

/** `one-cancels-all` never restarts; the others are Erlang's. */
export const STRATEGIES = ['one-cancels-all', 'one-for-one', 'one-for-all', 'rest-for-one'] as const
/**
 * What a child's failure does to its nursery: cancels it, or restarts that child, all children, or it and the later
 * ones.
 */
export type Strategy = (typeof STRATEGIES)[number]
export type RestartStrategy = Exclude<Strategy, 'one-cancels-all'>

/** `permanent`: always restarted; `transient`: unless it ended normally or was asked to end; `temporary`: never. */
export const RESTARTS = ['permanent', 'transient', 'temporary'] as const
/** When a child is restarted: always (`permanent`), after a failure (`transient`) or never (`temporary`). */
export type RestartPolicy = (typeof RESTARTS)[number]

/** Default number of restarts within {@link RESTART_WINDOW_MS}. */
export const MAX_RESTARTS = 3
/** Default window in which restarts are counted. */
export const RESTART_WINDOW_MS = 5_000
/** Highest `maxRestarts`. @limit Option */
// Each restart is stored until it leaves the window.
export const RESTARTS_BOUND = 10_000
/** Default delay before a child's first restart, before jitter. */
export const BACKOFF_MS = 50
/** Default maximum delay before a restart. */
export const BACKOFF_MAX_MS = 5_000

/** The shortest time between two starts of a child after a planned stop, such as a drain. @limit Internal */
// Repeated stops must cause no tight loop.
export const PLANNED_RESTART_MS = 500
/** Children of one supervisor that boot at a time after planned stops. The others wait. @limit Internal */
// A hosting root that leaves stops all of its actors at once.
export const MAX_PLANNED_BOOTS = 4
/** After a planned stop, a restart that finds no hosting root for this long counts as a failure. @limit Internal */
export const HOST_WAIT_MS = 30_000

export function shouldRestart(restart: RestartPolicy, exit: ExitKind): boolean {
  return restart === 'permanent' || (restart === 'transient' && exit === 'abnormal')
}

export interface Child {
  readonly restart: RestartPolicy
}

/** The children to stop and start after one child has ended. */
export interface Affected<C> {
  /** In reverse start order. */
  readonly stop: readonly C[]
  /** In start order. Includes the ended child and excludes temporary children. */
  readonly start: readonly C[]
}

/** @param children in start order @param ended the child to restart */
export function affected<C extends Child>(strategy: RestartStrategy, children: readonly C[], ended: C): Affected<C> {
  const from = { 'one-for-one': children.indexOf(ended), 'one-for-all': 0, 'rest-for-one': children.indexOf(ended) }
  const group = strategy === 'one-for-one' ? [ended] : children.slice(from[strategy])
  return {
    stop: group.filter((child) => child !== ended).toReversed(),
    start: group.filter((child) => child === ended || child.restart !== 'temporary'),
  }
}

/**
 * Counts a restart against the limit.
 *
 * @param past times of earlier restarts, oldest first, in milliseconds on any clock
 * @returns the updated times, or `undefined` if this restart would exceed `max` within `withinMs`
 */
export function countRestart(
  past: readonly number[],
  now: number,
  max: number,
  withinMs: number,
): readonly number[] | undefined {
  const first = past.findIndex((at) => now - at <= withinMs)
  const recent = first < 0 ? [] : past.slice(first)
  recent.push(now)
  return recent.length > max ? undefined : recent
}

/** How often and how soon a supervisor may restart its children. */
export interface RestartLimits {
  readonly maxRestarts: number
  readonly withinMs: number
  readonly backoff: Required<Checked<Backoff>>
}

/** Exponential backoff between restarts. @options */
export interface Backoff {
  /** Milliseconds before the first restart of a child, 0 to `maxMs`; default 50. */
  readonly firstMs?: Milliseconds
  /** Maximum delay in milliseconds, 0 to 2^31-1; default 5,000, or `firstMs` if that is larger. */
  readonly maxMs?: Milliseconds
}

/** Counts consecutive restarts, including the next one. The count resets when a child outlives the window. */
export function nextAttempt(before: number, livedMs: number, withinMs: number): number {
  return livedMs > withinMs ? 1 : before + 1
}
