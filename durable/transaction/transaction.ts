import { InvalidArgument, LimitExceeded } from '../../node/errors/errors.ts'
import { showGiven } from '../../node/input/read-options.ts'
import { untilCancelled } from '../../node/scopes/cancel-scope.ts'
import { currentTracing } from '../../node/scopes/tracing.ts'
import type { Entity, Self } from '../kind/entity-types.ts'
import { type Kind, KIND } from '../kind/kind.ts'
import { MAX_ENTITY_ID_BYTES, type Refusal } from '../kind/protocol.ts'
import { checkRootKey } from '../kind/run-names.ts'
import {
  HAS_TRANSACTION,
  type Origin,
  type RunRequests,
  START_MODE,
  type StartMode,
  type StartOrder,
} from '../kind/run-requests.ts'
import { startCall } from '../kind/start-options.ts'
import { uniqueMicros } from '../kind/start-order.ts'
import type { WorkflowRun } from '../kind/workflow-types.ts'
import {
  MAX_STATE_BYTES,
  pack,
  pathOf,
  SEND_PREFIX,
  storedText,
  TIMER_PREFIX,
  toBytes,
  unpack,
} from '../store/format.ts'
import { REQUEST_ID, REQUEST_NAME } from '../store/inbox.ts'
import type { StoredFields } from '../store/store-queries.ts'
import type { StoredTimer, StoreWrite, TimerEntry } from '../store/store.ts'
import { packCall, type StoredCall } from '../store/stored-call.ts'
import { pageName, sourceOf, type StartedRun, startedRunsName } from '../store/timer-names.ts'
import { readTimer, willFire, withStatus } from '../store/timer-status.ts'
import type { Row } from './cache.ts'
import type { Call } from './call.ts'
import { dueTime } from './due-time.ts'
import { SentStarts } from './sent-starts.ts'
import { newId, type Invocation } from './invocation.ts'

/** Timers and sends that one call sets. @limit Entities */
const MAX_CALL_TIMERS = 10_000
/** The encoded arguments of all timers and sends that one call sets. @limit Entities */
const MAX_CALL_TIMER_BYTES = 16 * 1024 * 1024

/** What a transaction needs of its replica. */
export interface TransactionContext {
  /** Throws if sends cannot reach a kind. */
  checkTarget(kind: string): void
  /** Whole milliseconds since 1970. */
  now(): number
  /** The fields to commit with a state, if any. It throws what the kind's `fields` throws. */
  fieldsOf(kind: Kind, path: string, state: unknown): StoredFields | undefined
  loadTimer(timer: Pick<TimerEntry, 'path' | 'name'>): Promise<TimerEntry | undefined>
}

type RunToStart = Pick<WorkflowRun, 'workflow' | 'key'> & { readonly [START_MODE]?: StartMode | undefined }

/** What one call has changed. */
export interface Changes {
  /** Packed; undefined if the entity has no row afterwards. */
  readonly state: string | undefined
  readonly version: number
  readonly fields: StoredFields | undefined
  /** Applies before `timers`. */
  readonly clearsTimers: boolean
  /** By stored name. An undefined value deletes the timer. */
  readonly timers: Iterable<readonly [string, StoredTimer | undefined]>
  readonly sends: readonly StoredTimer[]
  /** The timer or send that made the call. */
  readonly fired?: StoreWrite['fired']
  /** The row's next revision. Only a hold sets it; any other write gets a random revision. */
  readonly revision?: number
  /** Called in order when these changes are durable. */
  readonly afterCommit?: readonly (() => void)[] | undefined
  /** The decoded state of a run's row, so that its driver need not decode it again. */
  readonly run?: unknown
}

/**
 * The `self` of one run of a function. It collects the function's changes, and writes nothing. Users' functions see it as
 * {@link Self}. The other methods are for the handlers of a workflow's messages.
 */
export class Transaction implements Self<unknown> {
  readonly key: string
  readonly user: string | undefined
  readonly callId: string
  readonly attempt: number
  readonly lastError: string | undefined
  state: unknown
  readonly #fired: TimerEntry | undefined
  readonly #kind: Kind
  readonly #invocation: Invocation
  readonly #row: Row
  readonly #startOrder: StartOrder | undefined
  readonly #context: TransactionContext
  /** The packed state before the function's changes. An equal state needs no write. */
  #before: string
  #hasRow: boolean
  #isDeleted = false
  #timers: Map<string, StoredTimer | undefined> | undefined
  #sends: StoredTimer[] | undefined
  #afterCommit: (() => void)[] | undefined
  #starts: SentStarts | undefined
  #startedRuns: StartedRun[] | undefined
  #count = 0
  #bytes = 0

  constructor(
    { kind, key, user, timer, startOrder }: Call,
    row: Row,
    invocation: Invocation,
    context: TransactionContext,
  ) {
    this.key = key
    this.user = user
    this.callId = invocation.of.callId
    this.attempt = (timer?.attempts ?? 0) + 1
    this.lastError = (timer && readTimer(timer).lastError) || undefined
    this.#fired = timer
    this.#kind = kind
    this.#invocation = invocation
    this.#row = row
    this.#startOrder = startOrder
    this.#context = context
    this.#hasRow = row.state !== undefined
    if (row.state === undefined && kind.runRows !== undefined) {
      this.#before = kind.runRows.packedInitial
      this.state = kind.initial()
      return
    }
    // A call that only reads does not store a migration, so that older code can still open the row.
    this.#before =
      row.state !== undefined && row.version >= kind.migrations.length ? row.state : pack(stateOf(kind, row), 'state')
    this.state = unpack(this.#before)
  }

  get now(): number {
    return this.#context.now()
  }

  get scheduledAt(): Date | undefined {
    const source = this.#fired && sourceOf(this.#fired)
    return source?.type === 'schedule' ? new Date(source.time) : undefined
  }

  send(to: Entity<never>, fn: unknown, ...args: unknown[]): void {
    const kind = (to as { [KIND]?: Kind } | undefined)?.[KIND]
    if (kind === undefined) throw new InvalidArgument(`send takes the result of get(key) first, got ${showGiven(to)}`)
    this.sendTo(kind.name, to.key, callOf(kind, fn, args))
  }

  start(run: WorkflowRun, ...args: unknown[]): void {
    const { key } = checkRun('start', run)
    checkRootKey(key)
    const origin = { user: this.user, trace: currentTracing()?.trace }
    this.startRun(run, args, origin)
    const { path, name } = this.#sends!.at(-1)!
    this.#startedRuns ??= []
    this.#startedRuns.push([path, name])
  }

  cancel(run: WorkflowRun): void {
    const { workflow, key } = checkRun('cancel', run)
    const reason = {
      by: `the entity '${this.#kind.name}'`,
      why: `the run ${JSON.stringify(key)} of ${workflow} was cancelled`,
    }
    const args: Parameters<RunRequests['$stop']> = ['cancel', reason, undefined, uniqueMicros(this.now)]
    this.sendTo(workflow, key, { name: '$stop', args, version: 0 })
  }

  setTimer(name: string, when: unknown, fn: unknown, ...args: unknown[]): void {
    const due = dueTime(when, this.now)
    const timer = this.#schedule(this.#invocation.of.path, timerName(name), due, callOf(this.#kind, fn, args))
    this.#timers ??= new Map()
    this.#timers.set(timer.name, timer)
  }

  async timerDue(name: string): Promise<Date | undefined> {
    this.#checkOpen()
    const timer = await this.#findTimer(timerName(name))
    return timer !== undefined && willFire(timer) ? new Date(timer.due) : undefined
  }

  clearTimer(name: string): void {
    this.#checkOpen()
    this.#timers ??= new Map()
    this.#timers.set(timerName(name), undefined)
  }

  delete(): void {
    this.#checkOpen()
    this.#before = pack(this.#kind.initial(), 'state')
    this.state = unpack(this.#before)
    this.#hasRow = false
    this.#isDeleted = true
    this.#timers = undefined
  }

  /** Like {@link send}, for a kind whose code this process may lack. Returns the send's stored name. */
  sendTo(kind: string, key: string, call: StoredCall): string {
    this.#context.checkTarget(kind)
    const timer = this.#schedule(pathOf(kind, key), undefined, this.now, call)
    this.#sends ??= []
    this.#sends.push(timer)
    return timer.name
  }

  /** Sends a run's start, in order with this row's other starts. */
  startRun(run: RunToStart, args: readonly unknown[], origin: Origin): void {
    const { workflow, key, [START_MODE]: mode } = run
    this.#starts ??= this.#openStarts()
    const order = this.#starts.next(workflow, mode, this.now)
    this.sendTo(workflow, key, startCall(args, order === undefined ? origin : { ...origin, order }, mode))
  }

  /** Stores a request to this row's run, as an application's transaction does. */
  addRequest(number: string, items: readonly unknown[]): void {
    const page = this.#schedule(this.#invocation.of.path, REQUEST_NAME + number, 0, {
      name: '$page',
      args: items,
      version: 0,
    })
    const id = `${REQUEST_ID}${this.#kind.name}/${number}`
    this.#sends ??= []
    this.#sends.push(withStatus({ ...page, id }, { type: 'page', lastError: '' }))
  }

  /** The place of this call among its caller's starts, if it has one. */
  get startOrder(): StartOrder | undefined {
    return this.#startOrder
  }

  /**
   * Calls back when this call's changes are durable. There is no callback without changes, or after a failure of the
   * store, even if the write was applied.
   */
  afterCommit(callback: () => void): void {
    this.#afterCommit ??= []
    this.#afterCommit.push(callback)
  }

  /** Stores a page of this row's journal. */
  setPage(index: number, items: readonly unknown[]): void {
    this.#setPage(pageName(index), items)
  }

  /**
   * Returns what the function has changed, if anything. Call it once, after the function has returned.
   *
   * @throws LimitExceeded, or InvalidArgument if the state cannot be stored
   */
  finish(): Changes | undefined {
    const fired = this.#fired
    if (fired !== undefined) this.#recordStartedRuns()
    const state = this.#kind.stateFormat.pack(this.state)
    const isSame = state === this.#before
    if (isSame && !this.#isDeleted && this.#timers === undefined && this.#sends === undefined && fired === undefined)
      return undefined
    const { path, chain } = this.#invocation.of
    // The error of a nested call may reach a user, who must not learn which keys a function calls.
    checkSize(
      state,
      `the state of ${chain.length === 0 ? path : `a '${this.#kind.name}'`}`,
      'split it over several keys',
    )
    const timers = this.#timers ?? new Map<string, StoredTimer | undefined>()
    if (fired !== undefined && !timers.has(fired.name)) timers.set(fired.name, undefined)
    // The row's revision fences its timers too, so a timer needs a row.
    const needsRow = this.#hasRow || !isSame || timers.values().some((timer) => timer !== undefined)
    const { version } = this.#kind.stateFormat
    const fields = needsRow ? this.#fieldsToCommit(path) : undefined
    this.#starts?.onReturned()
    return {
      state: needsRow ? state : undefined,
      version,
      fields,
      clearsTimers: this.#isDeleted,
      timers,
      sends: this.#sends ?? [],
      fired,
      afterCommit: this.#afterCommit,
      run: this.#kind.runRows && this.state,
    }
  }

  #openStarts(): SentStarts {
    const starts = new SentStarts(this.#context, this.#invocation.of.path, this.#row)
    this.afterCommit(() => starts.onCommitted())
    return starts
  }

  #setPage(name: string, items: readonly unknown[]): void {
    const page = this.#schedule(this.#invocation.of.path, name, 0, { name: '$page', args: items, version: 0 })
    this.#timers ??= new Map()
    this.#timers.set(name, withStatus(page, { type: 'page', lastError: '' }))
  }

  /**
   * Computes the new state's fields. An error of `fields` fails the call, unless `fields` throws on the old state too.
   * The row then commits with stale fields.
   */
  #fieldsToCommit(path: string): StoredFields | undefined {
    try {
      return this.#context.fieldsOf(this.#kind, path, this.state)
    } catch (error) {
      if (this.#hadFields(path)) throw error
      return undefined
    }
  }

  #hadFields(path: string): boolean {
    try {
      this.#context.fieldsOf(this.#kind, path, unpack(this.#before))
      return true
    } catch {
      // The repair reports this error.
      return false
    }
  }

  /** Stores which runs a scheduled call has started, if its schedule waits for them. */
  #recordStartedRuns(): void {
    const { name } = this.#invocation.of
    const isAwaited = this.#kind.schedules.some((one) => one.name === name && one.overlap === 'skipWhileOpen')
    if (isAwaited && this.scheduledAt !== undefined) this.#setPage(startedRunsName(name), this.#startedRuns ?? [])
  }

  async #findTimer(name: string): Promise<TimerEntry | undefined> {
    if (this.#timers?.has(name) === true) return this.#timers.get(name)
    if (!this.#hasRow || name === this.#fired?.name) return undefined
    const invocation = this.#invocation
    if (invocation.isDurable !== undefined) await untilCancelled(invocation, invocation.isDurable)
    return await untilCancelled(invocation, this.#context.loadTimer({ path: invocation.of.path, name }))
  }

  #schedule(path: string, name: string | undefined, due: number, call: StoredCall): StoredTimer {
    this.#checkOpen()
    const body = checkSize(packCall(call), `the arguments for ${call.name}`, 'pass a key to them instead')
    // Journal pages count only by their bytes, because the retry of a run rewrites many.
    if (call.name !== '$page') this.#count += 1
    if (this.#count > MAX_CALL_TIMERS)
      throw new LimitExceeded('MAX_CALL_TIMERS', `a call sets over ${MAX_CALL_TIMERS} timers and sends: split it`)
    this.#bytes += body.length
    if (this.#bytes > MAX_CALL_TIMER_BYTES)
      throw new LimitExceeded('MAX_CALL_TIMER_BYTES', `a call's timers and sends have ${this.#bytes} bytes: split it`)
    const id = newId()
    return { path, name: name ?? SEND_PREFIX + id, id, due, attempts: 0, error: '', body: toBytes(body) }
  }

  #checkOpen(): void {
    if (this.#invocation.hasEnded)
      throw new InvalidArgument(
        `${this.#invocation.of.name} has returned, so its 'self' is closed: await the work that uses it`,
      )
  }
}

function callOf(kind: Kind, fn: unknown, args: readonly unknown[]): StoredCall {
  return { name: kind.nameOf(fn), args, version: kind.migrations.length }
}

function checkRun(method: string, run: WorkflowRun): WorkflowRun {
  if ((run as { [HAS_TRANSACTION]?: boolean } | undefined)?.[HAS_TRANSACTION] === true)
    throw new InvalidArgument(`self.${method} commits with its entity: leave out 'transaction', or use run.${method}()`)
  if ((run as { [KIND]?: Kind } | undefined)?.[KIND]?.workflow !== undefined && 'key' in run) return run
  throw new InvalidArgument(`${method} takes the result of a workflow's get(key) first, got ${showGiven(run)}`)
}

function timerName(name: string): string {
  return TIMER_PREFIX + storedText(name, "a timer's name", MAX_ENTITY_ID_BYTES)
}

/** @throws LimitExceeded */
export function checkSize(packed: string, what: string, cure: string): string {
  if (packed.length <= MAX_STATE_BYTES) return packed
  throw new LimitExceeded('MAX_STATE_BYTES', `${what}: ${packed.length} bytes are over ${MAX_STATE_BYTES}; ${cure}`)
}

/** The state of a row in the version of this code. */
export function stateOf({ name, initial, migrations }: Kind, { version, state }: Omit<Row, 'rev'>): unknown {
  if (state === undefined) return initial()
  let value = unpack(state)
  for (let at = version; at < migrations.length; at++) {
    value = migrations[at]!.state(value)
    if (value === undefined) throw new InvalidArgument(`migrations[${at}] of '${name}' must return the new state`)
  }
  return value
}

/** The state of a row as callers see it. */
export function shownStateOf(kind: Kind, row: Omit<Row, 'rev'>): unknown {
  // `initial` may return the same object each time, which a view must not change for others.
  const state = row.state === undefined ? unpack(pack(kind.initial(), 'state')) : stateOf(kind, row)
  return kind.show === undefined ? state : kind.show(state)
}

export function refuseNewer(kind: Kind, path: string, version: number): Refusal | undefined {
  if (version <= kind.stateFormat.version) return undefined
  const versions = `has version ${version}, but this code has migrations up to ${kind.migrations.length}`
  return { code: 'STATE_TOO_NEW', message: `the state of ${JSON.stringify(path)} ${versions}: run the newer code` }
}
