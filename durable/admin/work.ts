// "Work" is a timer or a send, as an operator sees it. The dashboard's page uses this file, so it imports nothing.

/** Failing and parked work in one answer of a replica. @limit Internal */
export const WORK_PAGE = 10
/** The command calls a timer or send overdue when it has been due this long. @limit Internal */
export const OVERDUE_MS = 60_000

export const WORK_STATUSES = ['waiting', 'running', 'failing', 'parked'] as const
export const WORK_ACTS = ['retry', 'drop'] as const

export type WorkStatus = (typeof WORK_STATUSES)[number]
export type WorkAct = (typeof WORK_ACTS)[number]

/** A timer or send without its arguments, which may be large and private. */
export interface Work {
  readonly key: string
  /** `timer:` and its name, or `send:` and its id. */
  readonly work: string
  /** Its `self.callId`. */
  readonly id: string
  /** Null if the stored call is damaged. */
  readonly function: string | null
  readonly status: WorkStatus
  /** The number of failed attempts. */
  readonly attempts: number
  /** Milliseconds since 1970; null while it is parked. */
  readonly due: number | null
  readonly error: string | null
}

export interface WorkList<Item = Work> {
  readonly items: readonly Item[]
  /** How many the replica has found. `items` is a part of them. */
  readonly total: number
  /** False if the replica has stopped searching at a limit. */
  readonly isComplete: boolean
}

/**
 * The result of a retry or drop. Only `done` has changed anything.
 *
 * - `running`: an attempt is under way, so there is nothing to retry.
 * - `gone`: it has succeeded or was replaced since it was listed.
 * - `busy`: replicas have changed it or its key during every try.
 */
export type WorkOutcome = 'done' | 'running' | 'gone' | 'busy'
