// The row of a run. Whatever can grow is in its journal, so that a step writes little. See docs/internals/workflows.md.
import { InvalidArgument } from '../../node/errors/errors.ts'
import { decode } from '../../rpc/codec/codec.ts'
import type { FieldValue } from '../kind/query-types.ts'
import { baseNameOf } from '../kind/run-names.ts'
import { hasEnded, type RunState, type RunStatus } from '../kind/run-state.ts'
import type { ReplicaId } from '../routing/replica-id.ts'

/** Stands for the whole run among the scopes of an operation. The other scopes are the ids of nurseries. */
export const RUN_SCOPE = ''

export type Outcome = { readonly value: unknown } | { readonly error: unknown }

/** The fields of a `Cancelled`. */
export interface Cancel {
  readonly by: string
  readonly why: string
}

export interface Parent {
  readonly workflow: string
  readonly key: string
  /** The parent's {@link Run.id}. */
  readonly id: string
  readonly nursery: string
  readonly child: string
}

export interface OpenNursery {
  readonly id: string
  /** The scopes whose cancel reaches it, with itself as the last. */
  readonly scopes: readonly string[]
  /** No page before this one has a start of its children. */
  readonly firstPage: number
  readonly atOnce: number
  readonly deadline: number
  readonly isRace: boolean
  /** Its children that have not reported their end. */
  open: number
  /** Why it has cancelled itself. */
  cause?: 'failure' | 'timeout' | 'winner' | 'body'
  /** Whether a cancel is on its way to the children. */
  isTold?: true
}

/** An operation that has begun and is not in the journal yet. */
export interface Wait {
  readonly type: 'sleep' | 'receive' | 'step' | 'start' | 'join'
  readonly id: string
  readonly since: number
  until: number
  scopes: readonly string[]
  readonly nursery?: string
  /** For a step: its failures, the number of its last attempt, and the last error. */
  readonly failed?: {
    readonly count: number
    readonly attempt: number
    readonly error: string
    readonly isUnforeseen?: boolean
  }
}

/** A run that waits for a slot. `id` names this one request. */
export type QueuedRun = readonly [key: string, id: string, ticket: number, isNew: boolean]

/** The queue of one tenant. The runs that wait are found by their fields. */
export interface Queue {
  holders: (readonly [key: string, id: string])[]
  /** The first runs that wait, in order. */
  next: QueuedRun[]
  /** Whether others wait behind those. */
  hasMore: boolean
  isReading: boolean
  /** How many runs have begun in each second of the last minute, and when the last of them did. */
  begun: [at: number, count: number][]
  auditAt: number
}

export interface Run {
  /** The format. It comes first, so that {@link isRunRow} finds it. */
  readonly greenroomRun: 1
  status: RunStatus
  /** Random, and empty before the start. It tells a run from an earlier one with the same key. */
  id: string
  /** Microseconds since 1970 at its start. */
  ticket: number
  endedAt?: number | undefined
  /** An encoded {@link Outcome}. */
  outcome?: Uint8Array | undefined
  user?: string | undefined
  trace?: string | undefined
  parent?: Parent | undefined
  /** The workflows of its descendants, as far as it knows. */
  workflows: string[]

  /** The journal's numbers of entries, bytes and full pages, and its encoded entries after the last page. */
  entries: number
  bytes: number
  pages: number
  tail: Uint8Array[]
  /** The number of signals of each name that it has not received yet. */
  unread: Map<string, number>
  /** A hash of the names of its operations, without their repeats. */
  shape: number
  lastStep?: string | undefined
  /** The step that is running, once it has taken a while. A write at the start of each step would double its cost. */
  longStep?: { readonly id: string; readonly since: number; readonly attempt: number } | undefined
  /** The id of its last operation, if that was a step that failed. */
  failedStep?: string | undefined

  cancel?: Cancel | undefined
  nurseries: OpenNursery[]
  wait?: Wait | undefined

  /** The replica that runs its function now. */
  driver?: ReplicaId | undefined
  /** Counts the commits of drivers. One whose own count differs has missed something, and cannot commit. */
  progress: number
  /** Counts requests to the driver's replica, so that each changes the row. */
  wakes: number
  /** When it first and last began to run. */
  begunAt?: number | undefined
  wokenAt: number
  /** When its driver is checked, a stuck run is tried again, or the row is deleted. */
  checkAt: number
  /** When the row's one timer is due. */
  timerAt: number
  /** Since the last commit of a driver: the drivers that were lost, and those that have stopped as planned. */
  crashes: number
  stops: number
  /** The replicas whose code does not fit it. */
  misfits: ReplicaId[]
  problem?: string | undefined

  /** The key of its tenant's queue, if the workflow has limits. */
  tenant?: string | undefined
  /** The id of the slot that it holds or waits for. */
  slot?: string | undefined
  /** Set only in the row of a queue, which uses nothing else but `timerAt`. */
  queue?: Queue | undefined
}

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

export const RUN_INDEXES = [
  ['status', 'startedAt'],
  ['group', 'ticket'],
]

/** `group` is the queue of a queued run, or the shape of a waiting one. No run is both, so they share an index. */
export function fieldsOf(state: unknown): Record<string, FieldValue> {
  const { status, ticket, user = null, tenant = null, shape, wait } = isRun(state) ? state : newRun()
  const group = status === 'queued' ? tenant : status === 'waiting' ? `shape ${shape} ${baseNameOf(wait!.id)}` : null
  return { status, startedAt: status === 'new' ? null : startedAt(ticket), user, group, ticket }
}

const WAITS = { sleep: 'sleep', receive: 'signal', step: 'retry', start: 'children', join: 'children' } as const

/** What callers see of a row. */
export function showRun(state: unknown): RunState {
  const run = asRun(state)
  const { status, ticket, user, lastStep, wait, cancel, problem, endedAt, outcome } = run
  if (status === 'new') return { status }
  const ending = outcome && (decode(outcome) as Outcome)
  return {
    status,
    startedAt: startedAt(ticket),
    ...(user !== undefined && { user }),
    ...(lastStep !== undefined && { lastStep }),
    ...(run.longStep && { runningStep: baseNameOf(run.longStep.id) }),
    ...(status === 'waiting' && { waitingFor: showWait(wait!) }),
    ...(cancel !== undefined && isOpen(run) && { isCancelling: true }),
    ...(status === 'stuck' && { problem: problem! }),
    ...(ending && { endedAt: new Date(endedAt!), ...('error' in ending ? ending : { result: ending.value }) }),
  }
}

function showWait({ type, id, until, failed }: Wait): NonNullable<RunState['waitingFor']> {
  return {
    type: WAITS[type],
    name: baseNameOf(id),
    ...(until !== Infinity && { until: new Date(until) }),
    ...(failed && { error: failed.error }),
    ...(failed?.isUnforeseen === true && { isUnforeseen: true }),
  }
}

function startedAt(ticket: number): Date {
  return new Date(Math.floor(ticket / 1_000))
}
