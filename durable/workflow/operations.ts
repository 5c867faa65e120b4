// What a driver commits. Each operation either ends, which the journal records, or makes the run wait.
import { backoffMs } from '../../node/async/backoff.ts'
import { Cancelled, DeadlineExceeded, LimitExceeded } from '../../node/errors/errors.ts'
import { hashText } from '../../patterns/service/balancer.ts'
import { baseNameOf, childNameOf, treePrefix } from '../kind/run-names.ts'
import type { Parent } from '../kind/run-requests.ts'
import { isSameReplica } from '../routing/replica-id.ts'
import { TIMER_PREFIX } from '../store/format.ts'
import { cancelOf, isCancelled } from './cancels.ts'
import { isReady, overdueAround } from './deadlines.ts'
import type { OperationEntry } from './journal.ts'
import type { Fence, Finish, Operation, StartOperation, StepOperation, StepResult } from './operation-types.ts'
import type { RunRow } from './run-row.ts'
import { type LongStep, nurseryOf, type OpenNursery, type Run, RUN_SCOPE, type RunningRun, type Wait } from './run.ts'

/**
 * The entries of one run's journal, and their encoded size. An operation or signal takes one, and a child two. Clean-up in a
 * shield may use a tenth more.
 * @limit Workflows, with MAX_JOURNAL_BYTES
 */
const MAX_JOURNAL_ENTRIES = 250_000
const MAX_JOURNAL_BYTES = 256 * 1024 * 1024
const CLEAN_UP_ROOM = 1.1
/** An operation is refused up to here. A run that goes on catching that becomes stuck. */
const REFUSAL_ROOM = 1.2
/**
 * A run that has caught this many cancels pauses after every few more, for up to the last number.
 * @limit Internal, with CANCELS_BETWEEN_PAUSES MAX_CANCEL_PAUSE_MS
 */
const MAX_CAUGHT_CANCELS = 100
const CANCELS_BETWEEN_PAUSES = 20
const MAX_CANCEL_PAUSE_MS = 8_000

/** Returns the run if this replica still drives it, and has missed no commit. */
export function drivenRun({ run, host }: RunRow, { id, progress }: Fence): RunningRun | undefined {
  if (run.status !== 'running' || !isSameReplica(run.driver, host.replica)) return undefined
  return run.id === id && run.progress === progress ? run : undefined
}

/**
 * Applies operations, of which only the last may wait. Returns false if the driver is fenced out.
 *
 * @param isLeaving whether the run should then move to its key's usual replica
 */
export function advance(
  row: RunRow,
  fence: Fence,
  operations: readonly (Operation | Finish)[],
  isLeaving: boolean,
  spentRecords: readonly string[],
): boolean {
  const run = drivenRun(row, fence)
  if (run === undefined) return false
  run.progress += 1
  run.crashes = 0
  run.stops = 0
  run.longStep = undefined
  for (const name of spentRecords) row.self.clearTimer(name.slice(TIMER_PREFIX.length))
  for (const operation of operations) apply(row, operation)
  if (row.run.status !== 'running') run.misfits = []
  else if (isLeaving) row.drive(true)
  return true
}

export function showLongStep(row: RunRow, fence: Fence, step: LongStep): void {
  const run = drivenRun(row, fence)
  if (run !== undefined) run.longStep = step
}

/** Whether an operation is not cancelled, and has time and room in the journal. */
export function mayBegin(run: Run, { scopes }: Operation): boolean {
  if (isCancelled(run, scopes) || overdueAround(run, scopes).length > 0) return false
  return fullJournal(run, roomIn(scopes)) === undefined
}

/** The error of an operation that may not begin. */
function refusalOf(run: Run, { scopes }: Operation, workflow: string): Error | undefined {
  const cancel = cancelOf(run, scopes, workflow)
  if (cancel !== undefined) return new Cancelled(cancel.by, cancel.why)
  return fullJournal(run, roomIn(scopes))
}

/** The share of the journal's limits that an operation may use. Only one in a shield lacks the run's scope. */
function roomIn(scopes: readonly string[]): number {
  return scopes[0] === RUN_SCOPE ? 1 : CLEAN_UP_ROOM
}

/** @throws LimitExceeded */
export function checkJournalRoom(run: Run): void {
  const error = fullJournal(run, 1)
  if (error !== undefined) throw error
}

function fullJournal({ entries, bytes }: Run, room: number): Error | undefined {
  const cure = 'do the work in children, or let a last step start a run with a new key'
  if (entries >= room * MAX_JOURNAL_ENTRIES)
    return new LimitExceeded('MAX_JOURNAL_ENTRIES', `this run has ${entries} operations, signals and children: ${cure}`)
  if (bytes >= room * MAX_JOURNAL_BYTES)
    return new LimitExceeded('MAX_JOURNAL_BYTES', `this run has stored ${bytes} bytes: ${cure}`)
  return undefined
}

function apply(row: RunRow, operation: Operation | Finish): void {
  if (operation.type === 'finish') return finish(row, operation)
  if (operation.type === 'join') return join(row, operation)
  if (operation.type === 'step' && operation.result !== undefined) return endAttempt(row, operation, operation.result)
  if (operation.type === 'start' && operation.isDeferred === true) return startChild(row, operation)
  if (row.run.wait?.id !== operation.id) timeOutAround(row.run, operation)
  const refusal = refusalOf(row.run, operation, row.kind.name)
  if (refusal !== undefined) return refuse(row, operation, refusal)
  switch (operation.type) {
    case 'step':
      // A step without a result has come before its next attempt is due.
      beginWait(row, operation, row.now)
      return
    case 'sleep':
      return sleep(row, operation)
    case 'receive':
      return receive(row, operation)
    case 'nursery':
      return openNursery(row, operation)
    case 'start':
      if (beginWait(row, operation, Infinity) === 'ready') startChild(row, operation)
  }
}

function refuse(row: RunRow, operation: Operation, error: Error): void {
  const overflow = fullJournal(row.run, REFUSAL_ROOM)
  if (overflow !== undefined) throw overflow
  record(row, operation, { error })
  // A block may have asked for thousands of starts before the cancel.
  if (error instanceof Cancelled && operation.type !== 'start') slowCaughtCancels(row, operation)
}

function timeOutAround(run: Run, { scopes }: Operation): void {
  for (const nursery of overdueAround(run, scopes)) nursery.cause ??= 'timeout'
}

/** Pauses a run whose loop catches its cancel. It would write without end, and keep its slot. */
function slowCaughtCancels(row: RunRow, { id }: Operation): void {
  const { run } = row
  run.cancelsThrown = (run.cancelsThrown ?? 0) + 1
  const pauses = (run.cancelsThrown - MAX_CAUGHT_CANCELS) / CANCELS_BETWEEN_PAUSES
  if (pauses < 0 || !Number.isInteger(pauses)) return
  const problem = `it has caught its cancel ${run.cancelsThrown} times, last at '${baseNameOf(id)}', and is slowed: let its loop throw Cancelled on, or use 'greenroom runs kill'`
  row.markStuck(problem, backoffMs(pauses, 1_000, MAX_CANCEL_PAUSE_MS))
}

function endAttempt(row: RunRow, operation: StepOperation, result: StepResult): void {
  const { run } = row
  const { id, scopes } = operation
  if ('entry' in result) {
    row.append(result.entry)
    noteEnd(run, operation)
    if (result.hasFailed) run.failedStep = id
    else run.lastStep = baseNameOf(id)
    return
  }
  const { failed, since, delayMs } = result
  run.wait = { type: 'step', id, scopes, since, until: row.now + delayMs, failed }
  beginWait(row, operation, run.wait.until)
}

function sleep(row: RunRow, operation: Extract<Operation, { type: 'sleep' }>): void {
  const { when } = operation
  const until = typeof when === 'number' ? row.now + Math.ceil(when) : when.getTime()
  if (beginWait(row, operation, until) === 'ready') record(row, operation)
}

function receive(row: RunRow, operation: Extract<Operation, { type: 'receive' }>): void {
  const { unread } = row.run
  const { id, timeoutMs } = operation
  if (beginWait(row, operation, row.now + Math.ceil(timeoutMs)) === 'waiting') return
  const name = baseNameOf(id)
  const count = unread.get(name)
  if (count === undefined || row.run.wait!.hasTimedOut === true)
    return record(row, operation, { error: new DeadlineExceeded(timeoutMs, `waiting for the signal '${name}'`) })
  if (count === 1) unread.delete(name)
  else unread.set(name, count - 1)
  record(row, operation)
}

function openNursery(row: RunRow, operation: Extract<Operation, { type: 'nursery' }>): void {
  const { run, now } = row
  const { id, scopes, atOnce, timeoutMs, isRace } = operation
  const deadline = now + Math.ceil(timeoutMs)
  const nursery: OpenNursery = { id, scopes: [...scopes, id], firstPage: run.pages, atOnce, deadline, isRace, open: 0 }
  run.nurseries.push(nursery)
  delete run.cancelsThrown
  record(row, operation)
}

function startChild(row: RunRow, operation: StartOperation): void {
  const { run, kind, self } = row
  const { id, workflow, args } = operation
  const nursery = nurseryOf(run, operation.nursery)!
  if (isCancelled(run, nursery.scopes)) return record(row, operation)
  const parent: Parent = { workflow: kind.name, key: self.key, id: run.id, nursery: nursery.id, child: childNameOf(id) }
  row.send(workflow, treePrefix(kind.name, self.key) + id, '$begin', args, { user: run.user, trace: run.trace, parent })
  nursery.open += 1
  if (!run.workflows.includes(workflow)) run.workflows.push(workflow)
  record(row, operation, { workflow })
}

function join(row: RunRow, operation: Extract<Operation, { type: 'join' }>): void {
  const { run } = row
  const nursery = nurseryOf(run, operation.nursery)!
  if (operation.hasFailed) nursery.cause ??= 'body'
  if (beginWait(row, operation, Infinity) === 'waiting') return
  const cancel = cancelOf(run, nursery.scopes.slice(0, -1), row.kind.name)
  run.nurseries = run.nurseries.filter((other) => other !== nursery)
  record(row, operation, { cause: nursery.cause, cancel })
}

/** Ends the run as its function has ended. `Cancelled` from elsewhere, such as from another run's result, is a failure. */
function finish(row: RunRow, { status, outcome }: Finish): void {
  row.end(status === 'cancelled' && row.run.cancel === undefined ? 'failed' : status, outcome)
}

/**
 * Records an operation as the run's wait, and suspends the run unless the operation can end now.
 *
 * @param until applies only if the operation has not waited before
 */
function beginWait(
  row: RunRow,
  operation: Exclude<Operation, { type: 'nursery' }>,
  until: number,
): 'ready' | 'waiting' {
  const { run, now } = row
  const { type, id, scopes } = operation
  const fresh: Wait = {
    type,
    id,
    scopes,
    since: now,
    until,
    ...('nursery' in operation && { nursery: operation.nursery }),
  }
  run.wait = run.wait?.id === id && run.wait.type === type ? { ...run.wait, scopes } : fresh
  if (isReady(run, run.wait, now)) return 'ready'
  row.suspend(run.wait)
  return 'waiting'
}

function record(row: RunRow, operation: Operation, fields: Partial<OperationEntry> = {}): void {
  const { run, now } = row
  const { type, id } = operation
  const at = run.wait?.id === id ? run.wait.since : now
  row.append({ type, id, at, ms: now - at, ...fields })
  noteEnd(run, operation)
}

function noteEnd(run: Run, { id }: Operation): void {
  run.wait = undefined
  run.failedStep = undefined
  if (id.endsWith('#1')) run.shape = hashText(`${run.shape} ${id}`)
}
