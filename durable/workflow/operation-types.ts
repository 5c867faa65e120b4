// What a driver asks its run's row to do. operations.ts does it.
import type { EndedStatus } from '../kind/run-state.ts'
import type { ReplicaId } from '../routing/replica-id.ts'
import type { Run, Wait } from './run.ts'

interface Named {
  readonly id: string
  /** The scopes whose cancel reaches it, the outermost first. */
  readonly scopes: readonly string[]
}

/** How an attempt of a step has ended: with the step's encoded entry, or with a delay until the next attempt. */
export type StepResult =
  | { readonly entry: Uint8Array; readonly hasFailed: boolean }
  | { readonly failed: NonNullable<Wait['failed']>; readonly since: number; readonly delayMs: number }

export type StepOperation = Named & { readonly type: 'step'; readonly result?: StepResult | undefined }

export type StartOperation = Named & {
  readonly type: 'start'
  readonly nursery: string
  readonly workflow: string
  readonly args: readonly unknown[]
  readonly bytes: number
  /** Set if the code has gone on already. A cancel then only keeps the child from starting. */
  readonly isDeferred?: true
}

export type Operation =
  | StepOperation
  | StartOperation
  | (Named & { readonly type: 'sleep'; readonly when: number | Date })
  | (Named & { readonly type: 'receive'; readonly timeoutMs: number })
  | (Named & {
      readonly type: 'nursery'
      readonly atOnce: number
      readonly timeoutMs: number
      readonly isRace: boolean
    })
  | (Named & { readonly type: 'join'; readonly nursery: string; readonly hasFailed: boolean })

/** The function has returned or thrown. `outcome` is encoded. */
export interface Finish {
  readonly type: 'finish'
  readonly status: EndedStatus
  readonly outcome: Uint8Array
}

/** What a driver has last seen. If the row differs, another driver has been at work. */
export type Fence = Pick<Run, 'id' | 'progress'>

/** What a replica has seen of another's run. If the row differs, that driver may have shown life since. */
export type Assignment = Pick<Run, 'id' | 'progress' | 'wakes'> & { readonly driver: ReplicaId }
