/** A schedule has a backlog once its last run was unfinished at this many times in a row. @limit Internal */
export const BACKLOG_TIMES = 3

/** What one replica reports of a workflow's queue. */
export type QueueFigures = NonNullable<NonNullable<EntityStats['runs']>['queue']>

/** One replica's part of a kind of entity. The counts of calls, commits and timers are totals since it started. */
export interface EntityStats {
  readonly kind: string
  /** The number of the kind's migrations in this replica's code. */
  readonly stateVersion: number
  /** The kind's fields, if it has any. The type is `mixed` if a field has had several, or only null. */
  readonly fields?:
    | readonly { readonly name: string; readonly type: 'string' | 'number' | 'boolean' | 'date' | 'mixed' }[]
    | undefined
  /** Names the store, without a password. */
  readonly store: string
  /** Why this replica cannot use its store now, with the cure. Absent while it can. */
  readonly storeProblem?: string | undefined
  /** Reasons why a store that works needs attention, each with its cure. */
  readonly storeWarnings?: readonly string[] | undefined
  /**
   * For PostgreSQL, as of the last minute: whether commits wait for a standby, only an asynchronous one follows the
   * server, or none does.
   */
  readonly standby?: 'synchronous' | 'asynchronous' | 'none' | undefined
  /** Keys that have a call now. */
  readonly active: number
  /**
   * The keys whose function has been running for a second or more, at most 5, the longest first. Their other calls and
   * timers wait.
   */
  readonly heldKeys: readonly { readonly key: string; readonly function: string; readonly heldMs: number }[]
  /** Calls that were answered with a result. Timers and sends are not among them. */
  readonly succeeded: number
  /** Calls that ended in an error or a cancel. */
  readonly failed: number
  /** Calls that were sent back to be repeated, because the store refused or failed. */
  readonly repeated: number
  /** Timers and sends that have taken effect. */
  readonly timersFired: number
  /** Attempts of timers and sends that have failed. */
  readonly timersFailed: number
  /** Runs of timers and sends whose commit the store has refused. */
  readonly timersRefused: number
  /** Keys whose timer or send is running now. */
  readonly runningTimers: number
  /** Timers and sends that are due and wait for their turn. It counts only those in the replica's memory. */
  readonly waitingTimers: number
  /** Milliseconds for which the oldest of those has been due, or 0. */
  readonly timerDelayMs: number
  /**
   * The kind's schedules. `next` is in milliseconds since 1970. `skipped` counts the times that this replica has left out,
   * and `overlaps` the latest times in a row at which the last run was unfinished.
   */
  readonly schedules: readonly {
    readonly name: string
    readonly cron: string
    readonly timeZone: string
    readonly key: string
    readonly next: number
    readonly overlap: string
    readonly skipped: number
    readonly overlaps: number
  }[]
  /** Timers and sends of this replica's keys that have used up their attempts. At most 1,000 are counted. */
  readonly parkedTimers: number
  /** Timers and sends of this replica's keys that wait for another attempt. At most 1,000 are counted. */
  readonly failingTimers: number
  /** At most 5 parked or failing ones, the parked first. `name` is undefined for a send. */
  readonly failures: readonly {
    readonly key: string
    readonly name: string | undefined
    /** The name of the function that it calls, if the replica has read it. */
    readonly function?: string | undefined
    readonly attempts: number
    readonly isParked: boolean
    /** Only a note, for a peer that lacks the right `logs`. */
    readonly error: string
  }[]
  /**
   * Set for a workflow. `running` counts the runs that are at work in this replica, and `done`, `failed` and `cancelled`
   * those whose functions have ended in it. `stuck` counts those of its keys, among the workflow's first 1,000. `problems`
   * has at most 5 of them. Their `error` is only a note for a peer that lacks the right `logs`.
   */
  readonly runs?:
    | {
        readonly running: number
        readonly done: number
        readonly failed: number
        readonly cancelled: number
        readonly stuck: number
        readonly problems: readonly { readonly key: string; readonly error: string }[]
        /**
         * Only one replica of a workflow reports its queue. `depth` counts the queued runs,
         * and `oldestMs` is the longest time since one of them was queued. `tenants` has the first 5 paused ones. A
         * figure that could not be read is left out.
         */
        readonly queue?:
          | {
              readonly depth?: number | undefined
              readonly oldestMs?: number | undefined
              readonly pauses?:
                | { readonly isAll: boolean; readonly tenantCount: number; readonly tenants: readonly string[] }
                | undefined
            }
          | undefined
      }
    | undefined
  /** The busiest keys of the last 10 to 20 seconds, at most 5, the busiest first. The rates are lower bounds. */
  readonly hotKeys: readonly { readonly key: string; readonly callsPerSecond: number }[]
}
