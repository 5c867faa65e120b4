import { runningTime } from '../../node/scopes/clock.ts'

/**
 * The time for plain calls and `onExit` handlers at an orderly end. The actor is then cancelled as usual.
 * @limit Actors
 */
export const ORDERLY_GRACE_MS = 10_000

const deadlines = new WeakMap<object, number>()

/** Marks a reason as that of an orderly end. All actors that it stops share the next `ms` for finishing their work. */
export function asOrderly<Reason extends object>(reason: Reason, ms: number = ORDERLY_GRACE_MS): Reason {
  deadlines.set(reason, runningTime() + ms)
  return reason
}

/** The milliseconds that are left of an orderly end; 0 for any other reason. */
export function finishMsOf(reason: unknown): number {
  return Math.max(0, Math.round((deadlines.get(reason as object) ?? -Infinity) - runningTime()))
}
