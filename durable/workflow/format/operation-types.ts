// What a driver asks its run's row to do. operations.ts does it.
import type { EndedStatus } from '../../kind/run-state.ts'
import type { ReplicaId } from '../../routing/replica-id.ts'
import type { NurserySettings } from './flow-arguments.ts'
import type { GroupMark, Run, Wait } from './run.ts'

interface Named {
  readonly id: string
  /** The scopes whose cancel reaches the operation, the outermost first. */
  readonly scopes: readonly string[]
}

/** How an attempt of a step has ended: with the step's encoded entry, or with a delay until the next attempt. */
export type StepResult =
  | { readonly entry: Uint8Array; readonly hasFailed: boolean }
  | {
      readonly failed: NonNullable<Wait['failed']>
      readonly since: number
      readonly delayMs: number
      readonly group?: GroupMark
    }

export type StepOperation = Named & {
  readonly type: 'step'
  readonly result?: StepResult | undefined
  readonly isInGroup?: boolean
  /** Set if the journal needs its order mark before this step. */
  readonly addsOrderMark?: boolean
  /** The id from which the step's idempotency key is made. It differs from `id` only after some retries. */
  readonly keyId: string
}

export type StartOperation = Named & {
  readonly type: 'start'
  readonly nursery: string
  readonly workflow: string
  readonly args: readonly unknown[]
  readonly bytes: number
  /** Set if the code has gone on already. A cancel then only keeps the child from starting. */
  readonly isDeferred?: true
  /** Set if an unfinished child starts again after a retry, while the code is still replaying. */
  readonly isRetried?: true
  /** How often retries have undone this start. */
  readonly undone?: number | undefined
}

export type Operation =
  | StepOperation
  | StartOperation
  | (Named & { readonly type: 'sleep'; readonly when: number | Date })
  | (Named & {
      readonly type: 'receive'
      readonly timeoutMs: number
      readonly until: number
      /** Set if the receive takes several names. `oldest` is the name of the oldest unread signal that the driver knows. */
      readonly names?: readonly string[]
      readonly oldest?: string | undefined
    })
  | (Named & NurserySettings & { readonly type: 'nursery' })
  | (Named & { readonly type: 'next'; readonly nursery: string; readonly ended: number })
  | (Named & { readonly type: 'cancel'; readonly nursery: string })
  | (Named & { readonly type: 'join'; readonly nursery: string; readonly hasFailed: boolean })

/** The function has returned or thrown. `outcome` is encoded. */
export interface Finish {
  readonly type: 'finish'
  readonly status: EndedStatus
  readonly outcome: Uint8Array
  /** The user's file and line at which the function has thrown. */
  readonly place?: string | undefined
}

/** The function has returned `flow.restart`. */
export interface Restart {
  readonly type: 'restart'
  /** The run's next id. */
  readonly id: string
  /** Encoded. */
  readonly args: Uint8Array
  /** How far the driver has read the journal, and the pages in which it has found unread signals. */
  readonly read: { readonly entries: number; readonly page: number; readonly signalPages: readonly number[] }
}

/** One commit of a driver. */
export interface Advance {
  /** Only the last may wait. */
  readonly operations: readonly (Operation | Finish | Restart)[]
  /** Whether steps are still running. */
  readonly isBusy: boolean
  /** Whether the run should move to its key's usual replica, unless it is busy. */
  readonly isLeaving: boolean
  /** The names of the stored records of steps' calls that are no longer needed, and are deleted. */
  readonly spentRecords: readonly string[]
  /** The encoded value of `flow.show`, if it is new. */
  readonly shown: Uint8Array | undefined
}

/** A driver's fencing token: the row as the driver last saw it. If the row differs, another driver has been at work. */
export type Fence = Pick<Run, 'id' | 'progress'>

/** The row as a replica saw it when it suspected the driver. If the row differs, the driver may be alive, and keeps the run. */
export type Assignment = Pick<Run, 'id' | 'progress' | 'wakes'> & { readonly driver: ReplicaId }
