// What a driver commits. Each operation either ends, which the journal records, or makes the run wait.
import { backoffMs } from '../../../node/async/backoff.ts'
import { Cancelled, DeadlineExceeded, LimitExceeded } from '../../../node/errors/errors.ts'
import { hashText } from '../../../patterns/service/balancer.ts'
import { baseNameOf, childNameOf, treePrefix } from '../../kind/run-names.ts'
import type { Parent } from '../../kind/run-requests.ts'
import { isSameReplica } from '../../routing/replica-id.ts'
import { cancelOf, cancelOfChildren, isCancelled } from '../format/cancels.ts'
import { isReady, overdueAround } from '../format/deadlines.ts'
import { encodeValue, type OperationEntry, ORDER_MARK, shieldField } from '../format/journal.ts'
import type {
  Advance,
  Fence,
  Finish,
  Operation,
  StartOperation,
  StepOperation,
  StepResult,
} from '../format/operation-types.ts'
import { countChildren } from '../format/read-run.ts'
import type { ChildRetry } from '../format/retry-types.ts'
import {
  awaitedNames,
  type LongStep,
  nurseryOf,
  type OpenNursery,
  type Run,
  RUN_SCOPE,
  type RunningRun,
  type Wait,
  waitsOf,
} from '../format/run.ts'
import { needsToken } from '../format/slot-request.ts'
import { restartRun } from './restart.ts'
import type { RunRow } from './run-row.ts'

/**
 * The entries of one run's journal, and their encoded size. An operation or signal takes one, and a child two. Clean-up in a
 * shield may use a tenth more.
 * @limit Workflows, with MAX_JOURNAL_BYTES
 */
const MAX_JOURNAL_ENTRIES = 250_000
const MAX_JOURNAL_BYTES = 256 * 1024 * 1024
const CLEAN_UP_ROOM = 1.1
/** Up to this share of the limits, a refused operation is recorded and throws. A run that keeps catching that error then becomes stuck. */
const REFUSAL_ROOM = 1.2
/** The retries of a group whose errors the row keeps. */
const KEPT_RETRY_ERRORS = 20

/**
 * A run that has caught this many cancels pauses after every few more, for up to MAX_CANCEL_PAUSE_MS.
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

/** Applies a driver's operations. Returns false if the driver is fenced out. */
export function advance(row: RunRow, fence: Fence, given: Advance): boolean {
  const { operations, isBusy, isLeaving, spentRecords, shown } = given
  const run = drivenRun(row, fence)
  if (run === undefined) return false
  run.progress += 1
  run.crashes = 0
  run.stops = 0
  if (!isBusy || operations.some((one) => 'id' in one && one.id === run.longStep?.id)) run.longStep = undefined
  for (const name of spentRecords) row.deletePage(name)
  for (const operation of operations) apply(row, operation)
  if (shown !== undefined) run.shown = shown
  if (!isBusy) slowCaughtCancels(row, operations.at(-1))
  if (row.run.status !== 'running') run.misfits = []
  else if (isLeaving && !isBusy) row.wake(true)
  else if (run.checkAt === Infinity) row.checkLater()
  return true
}

/** Queues a run again, because its next step lacks a slot or a token, or is paused. Returns false if the driver is fenced out. */
export function requeue(row: RunRow, fence: Fence): boolean {
  const run = drivenRun(row, fence)
  if (run === undefined) return false
  if (needsToken(run)) run.isCounted = false
  row.enqueue()
  return true
}

export function showLongStep(row: RunRow, fence: Fence, step: LongStep, shown: Uint8Array | undefined): boolean {
  const run = drivenRun(row, fence)
  if (run === undefined) return false
  run.longStep = step
  if (run.checkAt === Infinity) row.checkLater()
  if (shown !== undefined) run.shown = shown
  return true
}

/** Whether an operation is not cancelled, and has time and room in the journal. */
export function mayBegin(run: Run, { scopes }: Operation): boolean {
  if (isCancelled(run, scopes) || overdueAround(run, scopes).length > 0) return false
  return fullJournal(run, roomIn(scopes)) === undefined
}

export function newNursery(
  operation: Extract<Operation, { type: 'nursery' }>,
  firstPage: number,
  now: number,
): OpenNursery {
  const { id, scopes, atOnce, timeoutMs, first: isRace, settle } = operation
  const deadline = now + Math.ceil(timeoutMs)
  const nursery: OpenNursery = { id, scopes: [...scopes, id], firstPage, atOnce, deadline, isRace, open: 0 }
  return settle ? { ...nursery, isSettling: true } : nursery
}

/** How a run names itself to one of its children. */
export function parentOf({ kind, self, run }: RunRow, { id, generation }: OpenNursery, child: string): Parent {
  const parent = { workflow: kind.name, key: self.key, id: run.id, nursery: id, child, isStrict: run.isStrict }
  return generation === undefined ? parent : { ...parent, generation }
}

/** The error of an operation that may not begin. */
function refusalOf(run: Run, { scopes }: Operation, workflow: string): Error | undefined {
  const cancel = cancelOf(run, scopes, workflow)
  if (cancel !== undefined) return new Cancelled(cancel.by, cancel.why)
  return fullJournal(run, roomIn(scopes))
}

/** The share of the journal's limits that an operation may use. A shielded operation, which lacks the run's scope, gets more. */
function roomIn(scopes: readonly string[]): number {
  return scopes[0] === RUN_SCOPE ? 1 : CLEAN_UP_ROOM
}

/** @throws LimitExceeded */
export function checkJournalRoom(run: Run): void {
  const error = fullJournal(run, 1)
  if (error !== undefined) throw error
}

function fullJournal(run: Run, room: number): Error | undefined {
  const { bytes, round } = run
  const entries = run.entries - (round?.firstEntry ?? 0)
  const cure = 'do the work in children, or begin again with flow.restart'
  if (entries >= room * MAX_JOURNAL_ENTRIES)
    return new LimitExceeded('MAX_JOURNAL_ENTRIES', `this run has ${entries} operations, signals and children: ${cure}`)
  if (bytes >= room * MAX_JOURNAL_BYTES)
    return new LimitExceeded('MAX_JOURNAL_BYTES', `this run has stored ${bytes} bytes: ${cure}`)
  return undefined
}

function apply(row: RunRow, operation: Advance['operations'][number]): void {
  if (operation.type === 'restart') return restartRun(row, operation)
  if (operation.type === 'cancel') return cancelChildren(row, operation)
  if (operation.type === 'finish') return finish(row, operation)
  if (operation.type === 'join') return join(row, operation)
  if (operation.type === 'step' && operation.addsOrderMark === true) row.append(encodeValue(ORDER_MARK, 'a mark'))
  if (operation.type === 'step' && operation.result !== undefined) return endAttempt(row, operation, operation.result)
  if (operation.type === 'start' && operation.isDeferred === true) return startChild(row, operation)
  if (row.run.wait?.id !== operation.id && operation.type !== 'next') timeOutAround(row.run, operation)
  // A start during a replay must not throw, because the code has yet to reach the rest of its journal.
  const isInReplay = operation.type === 'start' && operation.isRetried === true
  const refusal = isInReplay ? undefined : refusalOf(row.run, operation, row.kind.name)
  if (refusal !== undefined) return refuse(row, operation, refusal)
  switch (operation.type) {
    case 'step':
      // A step without a result has come before its next attempt is due.
      return awaitRetry(row, operation)
    case 'sleep':
      return sleep(row, operation)
    case 'receive':
      return receive(row, operation)
    case 'nursery':
      return openNursery(row, operation)
    case 'next':
      return awaitChild(row, operation)
    case 'start':
      if (beginWait(row, operation, Infinity) === 'ready') startChild(row, operation)
  }
}

function refuse(row: RunRow, operation: Operation, error: Error): void {
  const overflow = fullJournal(row.run, REFUSAL_ROOM)
  if (overflow !== undefined) throw overflow
  record(row, operation, { error })
}

function timeOutAround(run: Run, { scopes }: Operation): void {
  for (const nursery of overdueAround(run, scopes)) nursery.cause ??= 'timeout'
}

function endAttempt(row: RunRow, operation: StepOperation, result: StepResult): void {
  const { run } = row
  const { id, scopes } = operation
  if ('entry' in result && !result.hasFailed) delete run.isCounted
  else run.isCounted = true
  if ('entry' in result) {
    row.append(result.entry)
    recordEnd(run, operation)
    if (!result.hasFailed) run.lastStep = baseNameOf(id)
    return
  }
  const { delayMs, ...attempt } = result
  const retry: Wait = { type: 'step', id, scopes, until: row.now + delayMs, ...attempt }
  setWaits(run, undefined, [...otherRetries(run, operation), retry])
  if (operation.isInGroup !== true) awaitRetry(row, operation)
}

/** Makes the run wait for a step's next attempt. */
function awaitRetry(row: RunRow, operation: StepOperation): void {
  const { run } = row
  const retry = waitsOf(run).find(({ id }) => id === operation.id)
  setWaits(run, retry, otherRetries(run, operation))
  beginWait(row, operation, row.now)
}

/** The pending retries of the other steps in an operation's group. Any other stored wait was removed from the code, and is dropped. */
function otherRetries(run: Run, operation: Operation): Wait[] {
  if (operation.type !== 'step' || operation.isInGroup !== true) return []
  return waitsOf(run).filter(({ type, id }) => type === 'step' && id !== operation.id)
}

function setWaits(run: Run, wait: Wait | undefined, retries: readonly Wait[]): void {
  const shorten = (retry: Wait, at: number): Wait =>
    at < KEPT_RETRY_ERRORS
      ? retry
      : { ...retry, failed: { ...retry.failed!, error: "see the replica's log", thrown: undefined } }
  run.wait = wait
  if (retries.length > 0) run.retries = retries.map(shorten)
  else delete run.retries
}

function sleep(row: RunRow, operation: Extract<Operation, { type: 'sleep' }>): void {
  const { when } = operation
  const until = typeof when === 'number' ? row.now + Math.ceil(when) : when.getTime()
  if (beginWait(row, operation, until) === 'ready') record(row, operation)
}

function receive(row: RunRow, operation: Extract<Operation, { type: 'receive' }>): void {
  const { unread } = row.run
  const { timeoutMs, until, oldest } = operation
  if (beginWait(row, operation, Math.min(until, row.now + Math.ceil(timeoutMs))) === 'waiting') return
  const wait = row.run.wait!
  const names = awaitedNames(wait)
  // Without `oldest`, the driver knew no unread signal of these names. So `unread` has them in the order of arrival.
  const name = oldest ?? unread.keys().find((one) => names.includes(one))
  if (name === undefined || wait.hasTimedOut === true) {
    const ms = until === Infinity ? timeoutMs : Math.max(0, wait.until - wait.since)
    return record(row, operation, {
      error: new DeadlineExceeded(ms, `waiting for the signal '${names.join("' or '")}'`),
    })
  }
  const count = unread.get(name)!
  if (count === 1) unread.delete(name)
  else unread.set(name, count - 1)
  record(row, operation, name === baseNameOf(operation.id) ? {} : { signal: name })
}

function openNursery(row: RunRow, operation: Extract<Operation, { type: 'nursery' }>): void {
  const { run, now } = row
  const nursery = newNursery(operation, run.pages, now)
  run.nurseries.push(run.generation === undefined ? nursery : { ...nursery, generation: run.generation })
  delete run.cancelsThrown
  record(row, operation)
}

function startChild(row: RunRow, operation: StartOperation): void {
  const { run, kind, self } = row
  const { id, workflow, args } = operation
  const nursery = nurseryOf(run, operation.nursery)!
  if (cancelOfChildren(run, nursery, kind.name) !== undefined) return record(row, operation)
  const origin = { user: run.user, trace: run.trace, parent: parentOf(row, nursery, childNameOf(id)) }
  const key = treePrefix(kind.name, self.key) + id
  if (nursery.generation === undefined) self.startRun({ workflow, key }, args, origin)
  else row.send(workflow, key, '$retryChild', args, origin, retryOf(nursery, operation))
  nursery.started = countChildren(nursery).started + 1
  nursery.open += 1
  delete run.isCounted
  if (!run.workflows.includes(workflow)) run.workflows.push(workflow)
  record(row, operation, { workflow })
}

export function retryOf(
  { ignoreCleanUp, restartChildren, goesBack }: OpenNursery,
  { id, undone = 0 }: StartOperation,
): ChildRetry {
  return { undone, ignoreCleanUp, restartChildren, from: goesBack?.start === id ? goesBack.from : undefined }
}

function awaitChild(row: RunRow, operation: Extract<Operation, { type: 'next' }>): void {
  if (beginWait(row, operation, Infinity) === 'ready') record(row, operation)
}

function cancelChildren(row: RunRow, operation: Extract<Operation, { type: 'cancel' }>): void {
  nurseryOf(row.run, operation.nursery)!.hasCancelledChildren = true
  record(row, operation)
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
function finish(row: RunRow, { status, outcome, place }: Finish): void {
  if (status !== 'done') row.run.place = place
  row.end(status === 'cancelled' && row.run.cancel === undefined ? 'failed' : status, outcome)
}

/**
 * Records an operation as the run's wait, and suspends the run unless the operation can end now.
 *
 * @param until applies only if the operation has not waited before
 */
function beginWait(
  row: RunRow,
  operation: Exclude<Operation, { type: 'nursery' | 'cancel' }>,
  until: number,
): 'ready' | 'waiting' {
  const { run, now } = row
  const { type, id, scopes } = operation
  const begun = run.wait?.id === id && run.wait.type === type ? run.wait : { since: now, until }
  run.wait = {
    ...begun,
    type,
    id,
    scopes,
    ...('nursery' in operation && { nursery: operation.nursery }),
    ...('ended' in operation && { ended: operation.ended }),
    ...(operation.type === 'receive' && { names: operation.names }),
  }
  if (isReady(run, run.wait, now)) return 'ready'
  row.suspend(run.wait)
  return 'waiting'
}

function record(row: RunRow, operation: Operation, fields: Partial<OperationEntry> = {}): void {
  const { run, now } = row
  const { type, id, scopes } = operation
  const at = run.wait?.id === id ? run.wait.since : now
  row.append({ type, id, at, ms: now - at, ...shieldField(scopes), ...fields })
  recordEnd(run, operation)
}

function recordEnd(run: Run, operation: Operation): void {
  const { id } = operation
  setWaits(run, undefined, otherRetries(run, operation))
  if (!id.endsWith('#1')) return
  // The steps of a group end in any order.
  const isInGroup = operation.type === 'step' && operation.isInGroup === true
  run.shape = isInGroup ? (run.shape ^ hashText(id)) >>> 0 : hashText(`${run.shape} ${id}`)
}

/** Pauses a run whose loop catches its cancel. It would write without end, and keep its slot. @param last a commit's last operation */
function slowCaughtCancels(row: RunRow, last: Advance['operations'][number] | undefined): void {
  const { run } = row
  // A block may have asked for thousands of starts before the cancel.
  if (last === undefined || !('scopes' in last) || last.type === 'start') return
  if (run.status !== 'running' || !isCancelled(run, last.scopes)) return
  run.cancelsThrown = (run.cancelsThrown ?? 0) + 1
  const pauses = (run.cancelsThrown - MAX_CAUGHT_CANCELS) / CANCELS_BETWEEN_PAUSES
  if (pauses < 0 || !Number.isInteger(pauses)) return
  const problem = `it has caught its cancel ${run.cancelsThrown} times, last at '${baseNameOf(last.id)}', and is slowed: let its loop throw Cancelled on, or use 'greenroom runs kill'`
  row.markStuck(problem, backoffMs(pauses, 1_000, MAX_CANCEL_PAUSE_MS))
}
