// The row of a run. Whatever can grow is in its journal, so that a step writes little. See docs/internals/workflows.md.
import { InvalidArgument } from '../../../node/errors/errors.ts'
import { decode } from '../../../rpc/codec/codec.ts'
import type { Self } from '../../kind/entity-types.ts'
import { baseNameOf } from '../../kind/run-names.ts'
import type { Cancel, Origin, Parent, StartOrder } from '../../kind/run-requests.ts'
import { type EndedStatus, hasEnded } from '../../kind/run-state.ts'
import { isSameReplica, type ReplicaId } from '../../routing/replica-id.ts'

/** Stands for the whole run among the scopes of an operation. The other scopes are the ids of nurseries. */
export const RUN_SCOPE = ''

/** The newest version of a row. */
export const RUN_VERSION = 1

export type Outcome = { readonly value: unknown } | { readonly error: unknown }

export interface OpenNursery {
  readonly id: string
  /** The scopes whose cancel reaches it, with itself as the last. */
  readonly scopes: readonly string[]
  /** No page before this one has a start of its children. */
  readonly firstPage: number
  readonly atOnce: number
  readonly deadline: number
  readonly isRace: boolean
  /** Set if a child's failure cancels nobody. */
  readonly isSettling?: true
  /** Set if its block has cancelled the children, and goes on. */
  hasCancelledChildren?: true
  /** The number of its children. Release 0.5.0 does not count them. */
  started?: number
  /** Its children that have not reported their end. */
  open: number
  /** Why it has cancelled itself. */
  cause?: 'failure' | 'timeout' | 'winner' | 'body' | undefined
  /** Set if its deadline has passed while it only waited for its run to go on. It then times out only if its block does more. */
  isOverdue?: true
  /** If it has timed out at the end of its block: the children that are not known to have ended in time. */
  unreported?: number
  /** Whether a cancel is on its way to the children. */
  isTold?: true
  /** Its run's, when it was opened. */
  readonly generation?: number | undefined
  /** Set if a retry has opened it again. Its unfinished children then start during the replay. */
  readonly isReopened?: true
  /** The options of that retry for its children. `from` is only for one. */
  readonly ignoreCleanUp?: boolean | undefined
  readonly restartChildren?: boolean | undefined
  readonly goesBack?: { readonly start: string; readonly from: string }
}

/** Says of a step's group: its first step, its size so far, the milliseconds from its first call to its last, and whether it races. */
export type GroupMark = readonly [firstId: string, size: number, spanMs: number, isRace?: true]

/** An operation that has begun and is not in the journal yet. */
export interface Wait {
  readonly type: 'sleep' | 'receive' | 'step' | 'start' | 'next' | 'join'
  readonly id: string
  readonly since: number
  until: number
  scopes: readonly string[]
  readonly nursery?: string
  /** For a next: how many children must have ended. */
  readonly ended?: number
  /** For a receive with several names. */
  readonly names?: readonly string[] | undefined
  readonly group?: GroupMark
  /** For a receive: set if no signal has come in time. A later one is left to the next receive. */
  hasTimedOut?: true
  /** For a step: its failures, the number of its last attempt, and the last error. */
  readonly failed?: {
    readonly count: number
    readonly attempt: number
    readonly error: string
    readonly place?: string | undefined
    readonly hasSentTime?: boolean
    readonly isUnforeseen?: boolean
    /** The encoded error, for `showError`. */
    readonly thrown?: Uint8Array | undefined
  }
}

/** A step that is running, once it has taken a while. A write at the start of each step would double its cost. */
export interface LongStep {
  readonly id: string
  readonly since: number
  readonly attempt: number
}

/** A status, with the fields that a run surely has in it. Only transitions.ts changes the status. */
export type Phase =
  /** The row is missing, or has only the signals and the cancel that have come before the start. */
  | { readonly status: 'new' }
  /** `slot` is the id of its request for a slot. */
  | { readonly status: 'queued'; readonly tenant: string; readonly slot: string }
  | {
      readonly status: 'running'
      /** The replica that runs its function. It is undefined while none can. */
      readonly driver: ReplicaId | undefined
      /** The slot that it holds, if it was queued. */
      readonly slot?: string | undefined
      longStep?: LongStep | undefined
    }
  | { readonly status: 'waiting'; readonly wait: Wait }
  | { readonly status: 'stuck'; readonly problem: string }
  /** `outcome` is an encoded {@link Outcome}. */
  | { readonly status: EndedStatus; readonly endedAt: number; readonly outcome: Uint8Array }

/** Set at the start. */
interface Identity {
  /** The format. It comes first, so that {@link isRunRow} finds it. */
  readonly greenroomRun: 1
  /** Random, and empty before the start. It tells a run from an earlier one with the same key, and from its earlier rounds. */
  id: string
  /** Set once it has used what release 0.5.0 would misread. It becomes the row's version, which that release refuses. */
  version?: typeof RUN_VERSION
  /** The encoded arguments, if the workflow has `fields` and they are small. */
  args?: Uint8Array
  /** Microseconds since 1970 at its start. */
  ticket: number
  user?: string | undefined
  trace?: string | undefined
  parent?: Parent | undefined
  /** The names that `changes` had removed or renamed by then, if any. */
  oldNames?: readonly string[]
}

/** What retries have left. */
interface Retries {
  /** The id of the last request, which may arrive twice. */
  retryId?: string
  /** Counts the retries that have touched children or left marks. Cancels from an earlier generation are outdated. */
  generation?: number
  /** For a child: how often its parent had undone its start when it began. */
  undone?: number
  /** Its `progress` when an operator last retried it while it was stuck. */
  confirmedProgress?: number
}

/** The run that `replace` has asked for after the present one. Its arguments are in a page of their own. */
export interface Successor {
  readonly origin: Origin
  readonly dueAt: number
}

/** The starts of its key that have not taken effect yet. */
interface Starts {
  /** Set on a `new` row if a caller without a replica has stored its start as a send. */
  isStarting?: true
  /** The name of the last send with `replace` that such a caller has stored before the run began. */
  replacingSend?: string
  successor?: Successor
  /** The ticket of the newest replacement or cancel. A replacement that was sent before it is outdated. */
  decidedAt?: number | undefined
  /** The last `decidedAt` that a send has set. */
  sentAt?: number | undefined
}

/** Its place in its workflow's queue. */
interface Queueing {
  /** The key of its tenant, once it has been queued. */
  tenant?: string | undefined
  priority?: number
  /** The `placementCode` of the code that has computed those two. */
  placedBy?: string | undefined
  /** Replaces `ticket` in the queue. */
  order?: StartOrder | undefined
  /** Set while its request or slot is with a dispatcher, and not with a queue of release 0.5.0. */
  isDispatched?: boolean
  /** Whether the rates have counted it. If unset, they have once it has finished a step or started a child. */
  isCounted?: boolean
}

/** What the row knows of the journal, so that a commit need not read it. */
interface JournalSummary {
  /** The journal's numbers of entries, bytes and full pages, and its encoded entries after the last page. */
  entries: number
  bytes: number
  pages: number
  tail: Uint8Array[]
  /** Set after a restart: when and where this round began, and the earlier pages that had unread signals then. */
  round?: {
    readonly at: number
    readonly firstPage: number
    readonly firstEntry: number
    readonly signalPages: number[]
    /** Whether it has begun after a cancel. */
    readonly isLast: boolean
  }
  /** The number of signals of each name that it has not received yet. */
  unread: Map<string, number>
  /** A hash of the names of its operations, without their repeats. */
  shape: number
  lastStep?: string | undefined
  /** The id of its last operation, if that was a step that failed. Only release 0.5.0 reads it. */
  failedStep?: string | undefined
  /** The workflows of its descendants, as far as it knows. */
  workflows: string[]
}

/** Where the function is. */
interface Position {
  cancel?: Cancel | undefined
  /** The commits that have ended in a cancel since the last nursery was opened. */
  cancelsThrown?: number
  /** The user's line at which it has last thrown. In the outcome, release 0.5.0 would show that to users. */
  place?: string | undefined
  nurseries: OpenNursery[]
  /** It stays after the run has woken, until a driver ends the operation. */
  wait?: Wait | undefined
  /** The other steps of its group that have failed and will be tried again. */
  retries?: Wait[]
  /** The encoded value of `flow.show`. */
  shown?: Uint8Array
}

/** Fences out old drivers, and finds the next one. */
interface Supervision {
  /** Counts the commits of drivers. One whose own count differs has missed something, and cannot commit. */
  progress: number
  /** Counts requests to the driver's replica, so that each changes the row. */
  wakes: number
  /** When it first began to run, and when it last did or was queued. */
  begunAt?: number | undefined
  wokenAt: number
  /** When its driver is checked, a stuck run is tried again, or the row is deleted. */
  checkAt: number
  /** When the row's one timer is due. */
  timerAt: number
  /** Since the last commit of a driver: the drivers that were lost, and those that have stopped as planned. */
  crashes: number
  stops: number
  /** Set once a suspect of those losses has had its turn at its present driver. */
  isBeingTried?: true
  /** The replicas whose code does not fit it. */
  misfits: ReplicaId[]
}

/** A run's row. It is stored as one flat object. */
export type Run = Phase & Identity & Starts & Retries & Queueing & JournalSummary & Position & Supervision

export type RunningRun = Extract<Run, { status: 'running' }>

export function newRun(): Run {
  return {
    greenroomRun: 1,
    status: 'new',
    id: '',
    ticket: 0,
    workflows: [],
    entries: 0,
    bytes: 0,
    pages: 0,
    tail: [],
    unread: new Map(),
    shape: 0,
    nurseries: [],
    progress: 0,
    wakes: 0,
    wokenAt: 0,
    checkAt: Infinity,
    timerAt: Infinity,
    crashes: 0,
    stops: 0,
    misfits: [],
  }
}

/** Whether an encoded state may be a run's. It spares decoding the rows of other kinds. */
export function isRunRow(state: Uint8Array): boolean {
  return Buffer.from(state.subarray(0, 24)).includes('greenroomRun') && isRun(decode(state))
}

export function isRun(state: unknown): state is Run {
  return (state as Partial<Run> | null | undefined)?.greenroomRun === 1
}

/** @throws InvalidArgument */
export function asRun(state: unknown): Run {
  if (isRun(state)) return state
  throw new InvalidArgument(
    "this key holds an entity's state, and not a run: give the workflow another name than the kind",
  )
}

/** A replica of release 0.5.0 refuses a row whose version is not 0. */
export function versionOf({ version, isDispatched }: Run): number {
  return isDispatched === true ? RUN_VERSION : (version ?? 0)
}

export function isOpen(run: Run): boolean {
  return run.status !== 'new' && !hasEnded(run)
}

/** Whether a plain start of its key is a duplicate. */
export function isStarted(run: Run): boolean {
  return run.status !== 'new' || run.isStarting === true
}

/** Whether a run has begun and not ended, or was killed and may still need its journal to kill its children. */
export function isInUse(run: Run): boolean {
  return hasEnded(run) ? run.nurseries.some((nursery) => nursery.open > 0) : run.begunAt !== undefined
}

/** Deletes an ended run for the next. An erase must still find its children. */
export function clearRun(self: Self<unknown>): void {
  const { decidedAt, sentAt, workflows } = asRun(self.state)
  self.delete()
  Object.assign(asRun(self.state), { decidedAt, sentAt, workflows, isCounted: false })
}

/** Whether it waits for its start's `delayMs`. */
export function isDelayed(run: Run): boolean {
  return run.status === 'waiting' && run.begunAt === undefined
}

/** The replica that runs its function now, if any. */
export function driverOf(run: Run): ReplicaId | undefined {
  return run.status === 'running' ? run.driver : undefined
}

export function isDrivenBy(run: Run, replica: ReplicaId): boolean {
  return isSameReplica(driverOf(run), replica)
}

/** The id of the slot that it holds or waits for, if any. */
export function slotOf(run: Run): string | undefined {
  return run.status === 'queued' || run.status === 'running' ? run.slot : undefined
}

export function nurseryOf(run: Run, id: string | undefined): OpenNursery | undefined {
  return run.nurseries.find((nursery) => nursery.id === id)
}

/** All operations that have begun and are not in the journal yet. */
export function waitsOf({ wait, retries = [] }: Run): Wait[] {
  return wait === undefined ? retries : [wait, ...retries]
}

/** The names of the signals that end a wait. */
export function awaitedNames(wait: Wait | undefined): readonly string[] {
  return wait?.type === 'receive' ? (wait.names ?? [baseNameOf(wait.id)]) : []
}
