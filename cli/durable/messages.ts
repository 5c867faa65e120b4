// The fields that entities add to the dashboard's JSON. The page uses this file, so it imports no Node code.
import type { Reading } from '../kit/routes/messages.ts'
import type { EntityStats } from '../../telemetry/entity-stats.ts'
import type { Work, WorkAct } from '../../durable/admin/work.ts'
import type { RunStatus } from '../../durable/kind/run-state.ts'

export interface EntityReading extends Partial<Reading> {
  /** The kinds of entities that the actor serves, and those that it has called. Absent if there are none. */
  readonly entities?: readonly EntityRow[] | undefined
  readonly calledKinds?: readonly string[] | undefined
}

export interface EntityRow extends EntityStats {
  /** Per second. `calls` are all finished ones, including those that failed. Undefined until the second poll. */
  readonly rates: Readonly<Record<'calls' | 'failed' | 'repeated' | 'timersFired', number>> | undefined
}

/** Asks for a kind's failing and parked work, or for all work of one key. Requests spell keys as the command does. */
export interface WorkQuery {
  readonly kind: string
  readonly key?: string | undefined
  /** From 0. */
  readonly page?: number
}

export interface WorkRow extends Omit<Work, 'id'> {
  /** Names it in a request. The other fields are escaped for display. Absent if it is known only from the vitals. */
  readonly target?: Pick<Work, 'key' | 'work' | 'id'>
}

export interface RepairRequest extends Pick<Work, 'key' | 'work' | 'id'> {
  readonly act: WorkAct
  readonly kind: string
}

export interface StateAnswer {
  readonly state: string
  /** Characters that were cut off its end. */
  readonly omitted: number
  /** False if `state` is only the kind's initial one. Undefined if the keys cannot be listed. */
  readonly isStored: boolean | undefined
}

/** Entities in one page of a list. */
export const KEY_PAGE = 20

/** Asks for a page of a kind's entities, in the order of their keys. */
export interface KeyQuery {
  readonly kind: string
  readonly prefix?: string | undefined
  /** Filters as for `entities list --where`, separated by commas. */
  readonly where?: string | undefined
  readonly after?: string | undefined
}

export interface KeyList {
  /** `target` names the key in a request. The other fields are escaped for display. */
  readonly items: readonly { readonly key: string; readonly target: string; readonly state: string }[]
  readonly hasMore: boolean
}

/** The newest runs that the page lists. */
export const RUN_PAGE = 100

export interface RunQuery {
  readonly workflow: string
  readonly status?: RunStatus | undefined
  readonly prefix?: string | undefined
}

/** One run in a list. Times are milliseconds since 1970. */
export interface RunSummary {
  readonly workflow: string
  readonly key: string
  readonly status: RunStatus
  readonly startedAt: number
  readonly endedAt: number | null
  /** What it waits for, why it is stuck, or its error. */
  readonly note: string
}

/** Asks for the values of one row of a run's tree. */
export interface ValueQuery {
  readonly workflow: string
  readonly key: string
  readonly id: string
}

/** The failed and stuck runs of a workflow, or why they were not counted. */
export type TroubleCounts =
  | { readonly workflow: string; readonly failed: number; readonly stuck: number }
  | { readonly workflow: string; readonly error: string }

/** A workflow that has open runs and no replica. `runs` says how many it has of each status. */
export interface UnservedRow {
  readonly workflow: string
  readonly runs: string
}

/** What a retry of a failed run would answer. Both are null if it would simply go on. */
export interface RetryOutlook {
  readonly refusal: string | null
  readonly warning: string | null
}

export interface SteerRequest {
  readonly act: 'cancel' | 'retry' | 'kill'
  readonly workflow: string
  readonly key: string
}

/** By action, the words that confirm it to the user. */
export const STEERED = {
  signal: 'has the signal',
  cancel: 'is cancelled, and ends after its clean-up',
  retry: 'is tried again',
  restart: 'begins again',
  kill: 'was killed',
} as const
