// The messages to the rows of a workflow. Each is a function of the workflow's kind, and functions.ts has their handlers.
// Sends and timers store the names and arguments, so those are a format. Callers reach only the names without a `$`.
import type { Cancel, Origin, Parent, RunRequests, StartOrder, StopMode } from '../../kind/run-requests.ts'
import type { EndedStatus } from '../../kind/run-state.ts'
import type { RunStartOptions } from '../../kind/workflow-types.ts'
import type { InboxRequest } from './read-request.ts'
import type { Advance, Assignment, Fence } from './operation-types.ts'
import type { TokenGrant } from './slot-request.ts'
import type { Placement } from './placement.ts'
import type { SpentToken, StoredWindow } from './queue-state.ts'
import type { ChildRetry, RetryAnswer, RetryRequest } from './retry-types.ts'
import type { LongStep, OpenNursery } from './run.ts'

export interface RunMessages extends RunRequests {
  /** From a caller. Each returns false if it has changed nothing. */
  start: (...args: unknown[]) => boolean
  startWith: (options: RunStartOptions, ...args: unknown[]) => boolean
  signal: (name: unknown, value: unknown) => boolean
  cancel: () => boolean
  /** From a replica's inbox: applies what an application's transaction has asked for. */
  $request: (request: InboxRequest, order: StartOrder) => Promise<void>
  /** From the run itself: stops the children of a nursery, after the first `skipped`. */
  $tell: (runId: string, nursery: OpenNursery, how: StopMode, reason: Cancel, skipped: number) => Promise<void>
  /** From the run itself, at its end: starts its successor. */
  $succeed: () => Promise<void>
  /** From a child: reports its end, and the workflows of its descendants. A stored send may lack `endedAt`. */
  $childEnded: (
    parent: Parent,
    status: EndedStatus,
    outcome: Uint8Array,
    workflows: readonly string[],
    endedAt?: number,
  ) => void
  /** From an operator or a caller. */
  $retry: (request: RetryRequest) => Promise<RetryAnswer>
  /** From a parent that was retried, in place of `$begin`. */
  $retryChild: (
    args: readonly unknown[],
    origin: Origin & { readonly parent: Parent },
    retry: ChildRetry,
  ) => Promise<void>
  /** From the driver: commits operations. Returns false if it is fenced out. */
  $advance: (fence: Fence, advance: Advance) => boolean
  /** From the driver: says that it is at work. Returns false if it is fenced out. */
  $confirm: (fence: Fence) => boolean
  /** From the driver: names the step that is taking a while, and shows a value that would otherwise wait for its end. */
  $longStep: (fence: Fence, step: LongStep, shown: Uint8Array | undefined) => boolean
  /** From the driver: gives the run up, because its replica stops as planned. */
  $leave: (fence: Fence) => void
  /** From the driver: gives the run up, because its code does not fit. Returns whether the run is now stuck. */
  $misfit: (fence: Fence, problem: string) => boolean
  /** From any replica: makes sure that the run has a driver if it can go on. */
  $check: () => void
  /** From any replica: replaces a driver that is lost. Returns why the run is stuck instead, if it is. */
  $takeOver: (assignment: Assignment) => string | void
  /** From the driver: puts the run back into the queue. Returns false if it is fenced out. */
  $requeue: (fence: Fence) => boolean
  /** From the replica that has got a slot for it. */
  $take: (id: string, grant: TokenGrant, placement?: Placement) => 'taken' | 'gone' | 'unplaced'
  /** From a dispatcher or a full replica: replaces a request unless it has taken its slot. Returns whether it has done so. */
  $revoke: (id: string) => boolean
  /** From a dispatcher. See queue/migrate-tenants.ts. */
  $migrateRun: () => void
  /** Nothing sends this, but a store may have it. */
  $slot: () => void
  $timer: () => void
}

export interface QueueMessages {
  /** From a dispatcher, for the row of the window. */
  $claimWindow: (epoch: string, scan: string | undefined) => StoredWindow
  $storeWindow: (window: StoredWindow, page: readonly SpentToken[] | undefined) => boolean
  /** From any replica, for the row of the pauses. */
  $pause: (tenant: string | undefined) => void
  $resume: (tenant: string | undefined) => void
  /** From an erase, for the key of the run's tenant: returns a slot, or takes a request back. */
  $release: (id: string) => void
  /** From a dispatcher, for a tenant's row. See queue/migrate-tenants.ts. */
  $migrateTenant: () => SpentToken[]
  $timer: () => void
  /** Nothing sends these two, but a store may have them. */
  $enqueue: () => void
  $readHead: () => void
}

type Messages = RunMessages & QueueMessages

/** A message that is not listed here cannot be sent. */
export const MESSAGE_NAMES = [
  'start',
  'startWith',
  'signal',
  'cancel',
  '$begin',
  '$beginWith',
  '$request',
  '$succeed',
  '$stop',
  '$tell',
  '$childEnded',
  '$retry',
  '$retryChild',
  '$advance',
  '$longStep',
  '$check',
  '$confirm',
  '$takeOver',
  '$leave',
  '$misfit',
  '$timer',
  '$requeue',
  '$take',
  '$revoke',
  '$migrateRun',
  '$slot',
  '$claimWindow',
  '$storeWindow',
  '$pause',
  '$resume',
  '$migrateTenant',
  '$enqueue',
  '$release',
  '$readHead',
] as const

export type MessageName = (typeof MESSAGE_NAMES)[number]
export type ArgumentsOf<Name extends MessageName> = Parameters<Messages[Name]>
export type ResultOf<Name extends MessageName> = Awaited<ReturnType<Messages[Name]>>
