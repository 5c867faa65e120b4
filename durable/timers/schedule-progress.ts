// The state of a schedule's row, and how it moves on. It does no I/O.
import { MAX_CLOCK_OFFSET_MS } from '../store/store-clock.ts'
import type { NextTime } from './cron-times.ts'

/** The most by which two replicas' clocks may differ. A last run that is further in the future shows a wrong clock. */
const WRONG_CLOCK_MS = 2 * MAX_CLOCK_OFFSET_MS

export interface Progress {
  /** The cron pattern and the time zone of the replica that wrote it. */
  readonly rule: string
  /** No time up to this one may run again. */
  readonly last: number
  /** The next time by that rule. */
  readonly next: number
  /** The last send, and the time that it is for. Absent until one is recorded. */
  readonly run?: { readonly path: string; readonly name: string; readonly time: number } | undefined
  /** The times in a row at which the last run was unfinished. */
  readonly overlaps?: number | undefined
}

/** A replica's pattern. */
export interface Rule {
  readonly text: string
  readonly nextTime: NextTime
  /** The rule applies only after this time. */
  readonly since: number
}

export function ranByWrongClock({ last }: Progress, now: number): boolean {
  return last > now + WRONG_CLOCK_MS
}

/** The stored progress as this replica goes on from it. It is the same object if nothing has to change. */
export function progressUnder(rule: Rule, stored: Progress | undefined, now: number): Progress {
  if (stored === undefined) return { rule: rule.text, last: 0, next: rule.nextTime(rule.since) }
  if (ranByWrongClock(stored, now)) return restarted(rule, { ...stored, last: now }, now)
  if (stored.rule !== rule.text) {
    // A new rule does not reach into the past, except for a time that the old rule has missed.
    const since = Math.min(rule.since, stored.next - 1)
    return restarted(rule, stored, Math.max(stored.last, since))
  }
  // A clock that was ahead may have chosen a time that is too late.
  const corrected = restarted(rule, stored, Math.max(stored.last, now + WRONG_CLOCK_MS))
  return corrected.next < stored.next ? restarted(rule, stored, Math.max(stored.last, now)) : stored
}

/** Computes the next time anew. A time that has run early, by a wrong clock, does not run again. */
function restarted(rule: Rule, progress: Progress, after: number): Progress {
  return { ...progress, rule: rule.text, next: timeAfter(rule, progress, after) }
}

export function timeAfter({ nextTime }: Rule, { run }: Progress, after: number): number {
  const next = nextTime(after)
  return next === run?.time ? nextTime(next) : next
}
