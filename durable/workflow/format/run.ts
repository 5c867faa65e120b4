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

/** The version of every row that is written. A stored row with version 0 has the same format. */
export const RUN_VERSION = 1

export type Outcome = { readonly value: unknown } | { readonly error: unknown }

export interface OpenNursery {
  readonly id: string
  /** The scopes whose cancel reaches this nursery, the outermost first. The last is the nursery's own id. */
  readonly scopes: readonly string[]
  /** The first page of the journal that can have the start of one of this nursery's children. */
  readonly firstPage: number
  readonly atOnce: number
  readonly deadline: number
  readonly isRace: boolean
  /** Set if a child's failure cancels nobody. */
  readonly isSettling?: true
  /** Set if the nursery's block has called `cancel()`. That cancels the children, but not the block. */
  hasCancelledChildren?: true
  /** The number of children started so far. Read it with `countChildren`. */
  started?: number
  /** The number of children that have not reported their end. */
  open: number
  /** Why the nursery has cancelled its own scope. */
  cause?: 'failure' | 'timeout' | 'winner' | 'body' | undefined
  /**
   * Set if the deadline has passed while the block was ready to go on, and only lacked a driver. The nursery then times
   * out only if the block begins further work.
   */
  isOverdue?: true
  /** After a timeout at the end of the block: the number of children that are not known to have ended in time. */
  unreported?: number
  /** Set once `$tell` has been sent to cancel the children, or there were none to cancel. */
  isTold?: true
  /** The run's retry generation when this nursery was opened. */
  readonly generation?: number | undefined
  /** Set if a retry has reopened this nursery. The unfinished children then start again during the replay. */
  readonly isReopened?: true
  /** The options that the retry passes on to the children. `goesBack` has its `from`, for the child of one start. */
  readonly ignoreCleanUp?: boolean | undefined
  readonly restartChildren?: boolean | undefined
  readonly goesBack?: { readonly start: string; readonly from: string }
}

/**
 * Describes a group of steps that overlap. `size` counts its steps so far. `spanMs` is the time from the first call to the last.
 * `isRace` is set if a built-in race was open. A mark with fewer fields is read in replay/older-orders.ts.
 * `isNumberedByEnds` is set if steps of one name follow a wave, whose order has then decided their numbers.
 */
export type GroupMark = readonly [
  firstId: string,
  size: number,
  spanMs: number,
  isRace?: boolean,
  isNumberedByEnds?: boolean,
]

/** An operation that has begun and is not in the journal yet. */
export interface Wait {
  readonly type: 'sleep' | 'receive' | 'step' | 'start' | 'next' | 'join'
  readonly id: string
  readonly since: number
  until: number
  scopes: readonly string[]
  readonly nursery?: string
  /** For `next`: how many children must have ended. */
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

/** A running step. It is stored only after a while, because a write at each step's start would double a step's cost. */
export interface LongStep {
  readonly id: string
  readonly since: number
  readonly attempt: number
}

/** A status, with the fields that a run surely has in it. Only transitions.ts changes the status. */
export type Phase =
  /** The row is missing, or has only the signals and the cancel that have come before the start. */
  | { readonly status: 'new' }
  /** `slot` is the id of the run's request for a slot. */
  | { readonly status: 'queued'; readonly tenant: string; readonly slot: string }
  | {
      readonly status: 'running'
      /** The replica that runs the workflow's function. Undefined while no replica can. */
      readonly driver: ReplicaId | undefined
      /** The id of the run's slot, if the run came through the queue. */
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
  /** The encoded arguments, if the workflow has `fields` and they are small. */
  args?: Uint8Array
  /** When the run was started, in microseconds since 1970. "Ticket" is the stored name for such a time. */
  ticket: number
  user?: string | undefined
  trace?: string | undefined
  parent?: Parent | undefined
  /** The names that `changes` listed as removed or renamed when the run started, if any. */
  oldNames?: readonly string[]
  /** Whether code that a replay may not repeat makes the run stuck. Runs from before that rule, and their children, get a warning. */
  isStrict?: boolean
}

/** What retries have left. */
interface ManualRetries {
  /** The id of the last request for a retry, so that a duplicate changes nothing. */
  retryId?: string
  /** Counts the retries that have reopened a nursery or marked journal entries. Children ignore a cancel from an earlier generation. */
  generation?: number
  /** For a child: how often the parent's retries had undone its start when this run began. */
  undone?: number
  /** The value of `progress` when an operator last retried the stuck run. */
  confirmedProgress?: number
}

/** The run that `replace` has asked for after the present one. Its arguments are in a page of their own. */
export interface Successor {
  readonly origin: Origin
  readonly dueAt: number
}

/** The starts of the run's key that have not taken effect yet. */
interface Starts {
  /** Set on a `new` row if a caller without a replica has stored its start as a send. */
  isStarting?: true
  /** The name of the last send with `replace` that such a caller has stored before the run began. */
  replacingSend?: string
  successor?: Successor
  /** The time of the newest replacement or cancel, in microseconds since 1970. An older replacement is ignored. */
  decidedAt?: number | undefined
  /** The last `decidedAt` that a send has set. */
  sentAt?: number | undefined
}

/** The run's place in its workflow's queue. `readRun` says what it means if one of these fields is missing. */
interface Queueing {
  /** The key of the run's tenant. A run that has been queued always has one. */
  tenant?: string | undefined
  priority?: number
  /** The `placementCode` of the code that has computed `tenant` and `priority`. */
  placedBy?: string | undefined
  /** If set, the queue sorts the run by this instead of `ticket`. */
  order?: StartOrder | undefined
  /** Set while the run has a slot or a request from a dispatcher. The index then sorts it by `priority` and `order`. */
  isDispatched?: boolean
  /** Whether the run has counted against the rate limits. */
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
    /** Whether this round began after a cancel. A further restart then ends the run. */
    readonly isLast: boolean
  }
  /** By name, the number of stored signals that the code has not received yet. */
  unread: Map<string, number>
  /** A hash of the names of the finished operations, without repeats. A release on trial replays runs of each shape. */
  shape: number
  lastStep?: string | undefined
  /** The workflows of the run's known descendants, in which an erase looks for them. */
  workflows: string[]
}

/** Where the function is. */
interface Position {
  cancel?: Cancel | undefined
  /** The commits that have ended in a cancel since the last nursery was opened. */
  cancelsThrown?: number
  /** The user's file and line at which the function last threw. It is kept out of `outcome`, which users may see. */
  place?: string | undefined
  nurseries: OpenNursery[]
  /** The operation that the run waits for. It stays after the run has woken, until a driver ends the operation. */
  wait?: Wait | undefined
  /** The failed steps of the current group that wait for their next attempt, apart from `wait`. */
  retries?: Wait[]
  /** The encoded value of `flow.show`. */
  shown?: Uint8Array
}

/** Fences out old drivers, and finds the next one. */
interface Supervision {
  /** Counts the commits of drivers, as a fencing token. A driver with another count has missed a commit, and is refused. */
  progress: number
  /** Counts requests to the driver's replica, so that each changes the row. */
  wakes: number
  /** When the run first became `running`, and when it last became `running` or `queued`. */
  begunAt?: number | undefined
  wokenAt: number
  /** When to check the driver, to try a stuck run again, or to delete the row. */
  checkAt: number
  /** When the row's one timer is due. */
  timerAt: number
  /** Since the last commit of a driver: the drivers that were lost, and those that have stopped as planned. */
  crashes: number
  stops: number
  /** Set once the present driver has begun to try this run alone, as a suspected cause of crashes. See suspects.ts. */
  isBeingTried?: true
  /** The replicas whose code does not match the journal. "Misfit" is the stored name for such a replay mismatch. */
  misfits: ReplicaId[]
}

/** A run's row. It is stored as one flat object. */
export type Run = Phase & Identity & Starts & ManualRetries & Queueing & JournalSummary & Position & Supervision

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

export function isOpen(run: Run): boolean {
  return run.status !== 'new' && !hasEnded(run)
}

/** Whether a start without `replace` would be a duplicate. */
export function isStarted(run: Run): boolean {
  return run.status !== 'new' || run.isStarting === true
}

/** Whether a run has begun and not ended, or was killed and may still need its journal to kill its children. */
export function isInUse(run: Run): boolean {
  return hasEnded(run) ? run.nurseries.some((nursery) => nursery.open > 0) : run.begunAt !== undefined
}

/** Deletes an ended run, so that its key can start again. `workflows` stays, because an erase must still find the old children. */
export function clearRun(self: Self<unknown>): void {
  const { decidedAt, sentAt, workflows } = asRun(self.state)
  self.delete()
  Object.assign(asRun(self.state), { decidedAt, sentAt, workflows, isCounted: false })
}

/** Whether a run waits for the `delayMs` of its start. */
export function isDelayed(run: Run): boolean {
  return run.status === 'waiting' && run.begunAt === undefined
}

/** The replica that drives a run now, if any. */
export function driverOf(run: Run): ReplicaId | undefined {
  return run.status === 'running' ? run.driver : undefined
}

export function isDrivenBy(run: Run, replica: ReplicaId): boolean {
  return isSameReplica(driverOf(run), replica)
}

/** The id of the slot that a run holds or waits for, if any. */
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
