// The changes to a run's row that handlers share. None runs the workflow's function, so cancels and deadlines reach a
// run's children whatever code is deployed.
import { Cancelled } from '../../../node/errors/errors.ts'
import { currentTracing } from '../../../node/scopes/tracing.ts'
import { decode } from '../../../rpc/codec/codec.ts'
import type { Cancel } from '../../kind/run-requests.ts'
import { type EndedStatus, hasEnded } from '../../kind/run-state.ts'
import { isSameReplica, type ReplicaId } from '../../routing/replica-id.ts'
import { newId } from '../../transaction/invocation.ts'
import { cancelOfChildren } from '../format/cancels.ts'
import { storeOldNames } from '../format/changes.ts'
import { deadlineOf, isReady, passDeadlines } from '../format/deadlines.ts'
import { append, encodeValue, type Entry, MAX_RUN_VALUE_BYTES } from '../format/journal.ts'
import { place, type Placement, SHARED_PLACEMENT } from '../format/placement.ts'
import { readRun } from '../format/read-run.ts'
import {
  asRun,
  driverOf,
  isDelayed,
  isOpen,
  isStarted,
  type OpenNursery,
  type Phase,
  type Run,
  slotOf,
  type Wait,
} from '../format/run.ts'
import { type QueuedRun, requestOf } from '../format/slot-request.ts'
import { checkTransition, moveTo } from '../format/transitions.ts'
import { WorkflowRow } from './workflow-row.ts'

/**
 * How often a run's driver is checked: the interval is the time since the run woke, within these bounds. The loss of a
 * replica with a heartbeat is found without this check.
 * @limit Internal, with MAX_DRIVER_CHECK_MS
 */
const DRIVER_CHECK_MS = 10_000
const MAX_DRIVER_CHECK_MS = 300_000
/** The time until the next check if the driver is missing or suspected. A probe finds a silent replica in less time. */
export const EARLY_CHECK_MS = 3_000
/** A stuck run is tried again at least this often, also if no replica has changed. @limit Internal */
export const STUCK_RETRY_MS = 3_600_000
/** An ended run stays at least this long, so that a watch which polls or reconnects still sees its end. @limit Internal */
const MIN_KEEP_MS = 5_000
/** With `fields`, a run's row has its arguments up to this size. Larger ones are read again after each commit. @limit Internal */
const MAX_ROW_ARGUMENT_BYTES = 32_000

/** One transaction on a run's row. Each method that changes the status also does what must commit with that change. */
export class RunRow extends WorkflowRow {
  get run(): Run {
    return asRun(this.self.state)
  }

  /** Adds an entry to the journal. @throws InvalidArgument or LimitExceeded if its value cannot be stored */
  append(entry: Entry | Uint8Array, what = 'a value'): void {
    const bytes = entry instanceof Uint8Array ? entry : encodeValue(entry, what)
    append(this.run, bytes, () => this.closePage())
  }

  /** Begins the journal of a run or a round. @throws as {@link storeArguments} does */
  appendArguments(args: readonly unknown[]): void {
    storeOldNames(this.definition, this.run)
    this.storeArguments(args)
  }

  /** Adds the arguments to the journal, and to the row if its fields need them. @throws as {@link append} does, or what `fields` throws */
  storeArguments(args: readonly unknown[]): void {
    const { run, kind, definition } = this
    this.append({ type: 'args', args }, `the arguments of ${kind.name}`)
    delete run.args
    if (definition.fields === undefined) return
    // Lets an error of `fields` fail the start. Later commits must not fail, and only warn.
    definition.fields({ args: [...args], shown: undefined })
    const encoded = encodeValue(args, 'the arguments')
    if (encoded.length <= MAX_ROW_ARGUMENT_BYTES) run.args = encoded
  }

  /** Moves the journal's tail to a page. */
  closePage(): void {
    const { run } = this
    this.self.setPage(run.pages, run.tail)
    run.pages += 1
    run.tail = []
  }

  /** Deletes all pages of the row. That deletes its timer too, which {@link settle} sets again. */
  deleteAllPages(): void {
    const { run, self } = this
    self.delete()
    self.state = run
    run.timerAt = Infinity
  }

  /** Makes the run go on at a replica with room, as soon as its limits allow. It first returns any slot that it holds. */
  wake(prefersOwner = false): void {
    if (isDelayed(this.run)) this.run.wait = undefined
    if (!this.queue.worker.admit(this.path)) return this.enqueue()
    this.#releaseSlot()
    // If no replica can drive the run, it stays `running`, and the next check looks again.
    this.#drive(this.host.chooseDriver(this.kind, this.self.key, this.run, prefersOwner))
    this.checkLater()
  }

  /** Asks the dispatcher for a slot, in place of any that the run holds or waits for. */
  enqueue(placement?: Placement): void {
    const { run, kind, queue, self } = this
    const wasQueued = run.status === 'queued'
    run.wokenAt = wasQueued ? Math.min(this.now, readRun(run).queuedAt) : this.now
    this.#releaseSlot()
    if (placement !== undefined) place(run, kind, placement)
    moveTo(run, { status: 'queued', tenant: run.tenant ?? SHARED_PLACEMENT.tenant, slot: newId() })
    run.isDispatched = true
    run.checkAt = Infinity
    const request = requestOf(self.key, run as QueuedRun)
    // A revoked request has already waited for its caller's previous start, which a new dispatcher may never see.
    this.afterCommit(() => queue.report(['queued', wasQueued ? { ...request, after: undefined } : request]))
  }

  /** Gives a queued run to this replica. The dispatcher checks its driver at first, which spares a short job a timer. */
  takeSlot(): void {
    this.#drive(this.host.replica)
    this.run.isDispatched = true
  }

  /** Plans the next check of the driver. */
  checkLater(): void {
    const { run, now } = this
    const ms = Math.min(MAX_DRIVER_CHECK_MS, Math.max(DRIVER_CHECK_MS, now - run.wokenAt))
    run.checkAt = now + (driverOf(run) === undefined ? EARLY_CHECK_MS : ms)
  }

  /** Makes the run wait without a driver, until {@link settle} finds that it can go on. */
  suspend(wait: Wait): void {
    this.#halt({ status: 'waiting', wait }, Infinity)
  }

  /** Makes the run `stuck`. It is tried again after `retryMs` at the latest. */
  markStuck(problem: string, retryMs: number): void {
    this.#halt({ status: 'stuck', problem }, this.now + retryMs)
  }

  /** Ends the run, and tells its parent. @param outcome encoded */
  end(status: EndedStatus, outcome: Uint8Array, keepMs = this.definition.keepMs): void {
    const { run, now } = this
    const { parent } = run
    this.#halt({ status, endedAt: now, outcome }, now + Math.max(keepMs, MIN_KEEP_MS))
    if (status === 'failed') this.#traceFailure(outcome)
    if (run.successor !== undefined) this.callSuccessor()
    run.wait = undefined
    delete run.retries
    run.unread.clear()
    if (parent !== undefined)
      this.send(parent.workflow, parent.key, '$childEnded', parent, status, outcome, run.workflows, now)
  }

  /** Keeps an ended run until its successor starts. That takes a later transaction, which can load the arguments. */
  callSuccessor(): void {
    this.run.checkAt = Infinity
    this.send(this.kind.name, this.self.key, '$succeed')
  }

  endCancelled({ by, why }: Cancel, keepMs?: number): void {
    this.end('cancelled', encodeValue({ error: new Cancelled(by, why) }, 'a cancel'), keepMs)
  }

  /** Deletes the row with its journal. {@link run} is then a `new` one. */
  delete(): void {
    checkTransition(this.run.status, 'new')
    this.self.delete()
  }

  /** Whether the run is past its `keepMs`, and stays only for those who wait for its result. */
  get hasExpired(): boolean {
    const { run, now, definition } = this
    if (!hasEnded(run) || run.checkAt !== run.endedAt + MIN_KEEP_MS) return false
    // Another replica's clock may be ahead.
    return Math.max(0, now - run.endedAt) >= definition.keepMs
  }

  /** Passes cancels on to children, wakes the run if its wait is over, and sets its timer. Every message ends with it. */
  settle(): void {
    const { run, now } = this
    // A send to a deleted run has made a row, which nothing else would remove.
    if (!isStarted(run) && run.entries === 0 && run.cancel === undefined) return this.delete()
    // The row has no room for both the outcome and the shown value.
    if (hasEnded(run) && run.outcome.length + (run.shown?.length ?? 0) > MAX_RUN_VALUE_BYTES) delete run.shown
    const nurseries = isOpen(run) ? run.nurseries : []
    if (nurseries.length > 0) passDeadlines(run, now)
    for (const nursery of nurseries) this.#passCancelOn(nursery)
    // Only the timer ends a start's delay, because the timer first waits for any stored replacement or cancel.
    if (run.status === 'waiting' && !isDelayed(run) && isReady(run, run.wait, now)) this.wake()
    const deadlines = nurseries.map(deadlineOf)
    this.setTimer(Math.min(run.checkAt, run.status === 'waiting' ? run.wait.until : Infinity, ...deadlines))
  }

  /** Brings the check of a remote driver forward. That driver must act on this commit, and may be frozen. */
  checkDriverSoon(): void {
    const { run, host } = this
    const driver = driverOf(run)
    if (driver === undefined || isSameReplica(driver, host.replica)) return
    // Asking for a replica's silence starts a probe.
    host.silenceOf(this.kind, driver)
    run.checkAt = Math.min(run.checkAt, this.now + EARLY_CHECK_MS)
  }

  /** The run's own span has ended with its start, so its failure gets another. */
  #traceFailure(outcome: Uint8Array): void {
    const tracing = currentTracing()
    if (tracing === undefined) return
    const { name } = this.kind
    const { id, trace = null } = this.run
    const attributes = { 'greenroom.workflow': name, 'greenroom.run.id': id }
    const { error } = decode(outcome) as { error: unknown }
    this.afterCommit(() =>
      tracing.start(`failure ${name}`, { kind: 'internal', attributes, from: trace })?.end('failed', error),
    )
  }

  /** Takes the run from its driver, and returns its slot in the same commit. */
  #halt(next: Exclude<Phase, { status: 'new' | 'queued' | 'running' }>, checkAt: number): void {
    const { run } = this
    this.#releaseSlot()
    moveTo(run, next)
    run.checkAt = checkAt
  }

  #drive(driver: ReplicaId | undefined): void {
    const { run, now } = this
    moveTo(run, { status: 'running', driver })
    // A replacement has made this round, whose time must not be from before the delay.
    if (run.begunAt === undefined && run.round !== undefined) run.round = { ...run.round, at: now }
    run.begunAt ??= now
    run.wokenAt = now
    delete run.isBeingTried
  }

  /** Reports that the run's slot or request ends with this commit. The next transition removes it from the row. */
  #releaseSlot(): void {
    const { run, queue, path } = this
    const slot = slotOf(run)
    if (slot === undefined) return
    run.isDispatched = false
    if (run.status === 'queued') this.afterCommit(() => queue.report(['free', slot, true]))
    else this.afterCommit(() => queue.worker.reportRelease(path, slot, run))
  }

  #passCancelOn(nursery: OpenNursery): void {
    const cancel = cancelOfChildren(this.run, nursery, this.kind.name)
    if (cancel === undefined || nursery.isTold === true) return
    nursery.isTold = true
    if (nursery.open > 0) this.send(this.kind.name, this.self.key, '$tell', this.run.id, nursery, 'cancel', cancel, 0)
  }
}
