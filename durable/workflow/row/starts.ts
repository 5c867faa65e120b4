// The messages that start a run: at once, after a delay, or in place of an earlier run.
import { warnRarely } from '../../../node/actor/warn-rarely.ts'
import { GreenroomError, InvalidArgument } from '../../../node/errors/errors.ts'
import { isClockFaked } from '../../../node/scopes/clock.ts'
import { currentTracing } from '../../../node/scopes/tracing.ts'
import { checkRootKey, operationId } from '../../kind/run-names.ts'
import type { Origin, Parent, StartMode, StartOrder } from '../../kind/run-requests.ts'
import { hasEnded } from '../../kind/run-state.ts'
import { modeOf, readStartOptions } from '../../kind/start-options.ts'
import {
  isFromWrongClock,
  uniqueMicros,
  orderAfterDelay,
  orderOfSend,
  orderOfSuccessor,
  requestedAtMicros,
  unpackOrder,
} from '../../kind/start-order.ts'
import type { RunStartOptions } from '../../kind/workflow-types.ts'
import { Invocation, newId } from '../../transaction/invocation.ts'
import { checkStart } from '../format/check-start.ts'
import { logForUsers } from '../format/for-users.ts'
import { encodeValue } from '../format/journal.ts'
import { place, placementOf } from '../format/placement.ts'
import { describeUnstableRead } from '../format/unstable-reads.ts'
import { restartRun } from './restart.ts'
import type { RunRow } from './run-row.ts'
import { clearRun, isInUse, isOpen, isStarted, RUN_SCOPE } from '../format/run.ts'
import { loadSuccessorArguments, storeSuccessor } from './successor.ts'

/** A delay is stored as a sleep. The code's own operations count from 1. */
const DELAY_ID = operationId('start', 0)

interface Start {
  readonly args: readonly unknown[]
  readonly origin: Origin
  /** Set if a caller waits, and gets any error. Otherwise nobody could catch an error, so the error fails the run. */
  readonly hasCaller: boolean
  /** When the run may begin. Only a start with options has this time. */
  readonly dueAt?: number
  /** Set if the run must wait for its timer, even if `dueAt` has passed. */
  readonly hasDelay?: boolean
}

/** Starts a run for a caller. Returns false if it was started before. */
export function start(row: RunRow, ...args: unknown[]): boolean {
  return startForCaller(row, args, undefined)
}

export function startWith(row: RunRow, options: RunStartOptions, ...args: unknown[]): boolean {
  return startForCaller(row, args, modeOf(readStartOptions(options)))
}

/** Starts a run for a parent, an entity, or a caller that had no replica. */
export function begin(row: RunRow, args: readonly unknown[], origin: Origin, mode?: StartMode): void {
  if (row.hasExpired) clearRun(row.self)
  if (origin.parent !== undefined && !adopt(row, origin.parent))
    throw new GreenroomError('ENTITY_BUSY', 'a child of an earlier run with the same key has not ended yet')
  const order = origin.order && orderOfSend(origin.order, row.now)
  if (row.run.status === 'new' || mode?.replace === true)
    applyMode(row, { args, origin: { ...origin, order }, hasCaller: false }, mode)
  reportUnlessQueued(row, order)
}

/** Records a start whose arguments were refused as a failed run, unless it is a duplicate. Nobody could catch the error. */
export function refuseStart(row: RunRow, error: unknown): void {
  if (row.hasExpired) clearRun(row.self)
  if (isStarted(row.run)) return
  open(row, {})
  fail(row, error)
}

/** Starts the successor of a run that has ended. */
export async function startSuccessor(row: RunRow): Promise<void> {
  const { successor } = row.run
  if (successor === undefined || !hasEnded(row.run)) return
  const args = await loadSuccessorArguments(row)
  clearRun(row.self)
  launch(row, { ...successor, args, hasCaller: false })
}

/** Clears what a child of an earlier parent with the same key has left. Returns false if that child is still open. */
export function adopt(row: RunRow, parent: Parent): boolean {
  const isOther = row.run.parent !== undefined && row.run.parent.id !== parent.id
  if (isOther && isOpen(row.run)) return false
  if (isOther) row.delete()
  row.run.parent = parent
  return true
}

function startForCaller(row: RunRow, args: readonly unknown[], mode: StartMode | undefined): boolean {
  const { self } = row
  checkRootKey(self.key)
  if (row.hasExpired) clearRun(row.self)
  const order = orderOfCall(row)
  const origin = { user: self.user, trace: currentTracing()?.trace, order }
  const isWanted = !isStarted(row.run) || mode?.replace === true
  // A step or an entity gets no error, because a `catch` might undo finished work. The driver makes that run stuck instead.
  const refusal = isWanted && describeUnstableRead(row.kind)
  if (refusal && Invocation.current()!.of.chain.length === 0) throw new InvalidArgument(refusal)
  if (isWanted) applyMode(row, { args, origin, hasCaller: true }, mode)
  reportUnlessQueued(row, order)
  return isWanted
}

function orderOfCall({ self, kind, now }: RunRow): StartOrder | undefined {
  const sent = self.startOrder
  if (sent === undefined || !isFromWrongClock(sent, now)) return sent
  const cause = "their caller's clock is over a minute from this replica's: synchronise the clocks"
  if (!isClockFaked()) warnRarely(kind, 'store', `starts of '${kind.name}' may run out of order, because ${cause}`)
  return undefined
}

/** The dispatcher keeps one caller's starts in order. If this start has queued nothing, tells it not to wait for this start. */
export function reportUnlessQueued(row: RunRow, order: StartOrder | undefined): void {
  if (order === undefined || row.definition.limits === undefined) return
  if (row.run.status !== 'queued' || row.run.order !== order) row.queue.report(['passed', order])
}

/** Applies `delayMs` and `replace`. A stored replacement is ignored if a newer replacement or cancel has overtaken it. */
function applyMode(row: RunRow, given: Start, mode: StartMode | undefined): void {
  if (mode === undefined) return launch(row, given)
  const { origin, hasCaller } = given
  const atMicros = requestedAtMicros(origin.order, row.now)
  const delayFrom = hasCaller ? row.now : Math.min(row.now, Math.ceil(atMicros / 1_000))
  const order = mode.delayMs === 0 ? origin.order : orderAfterDelay(atMicros, mode.delayMs)
  const timed = { ...given, origin: { ...origin, order }, dueAt: delayFrom + mode.delayMs, hasDelay: mode.delayMs > 0 }
  const isOutdated = !hasCaller && atMicros < (row.run.decidedAt ?? 0)
  if (mode.replace && !isOutdated) replace(row, timed, atMicros)
  else if (row.run.status === 'new') launch(row, timed)
}

function replace(row: RunRow, given: Required<Start>, atMicros: number): void {
  row.run.decidedAt = atMicros
  if (isInUse(row.run)) return startAfterEnd(row, given)
  if (hasEnded(row.run)) clearRun(row.self)
  // A cancel that was waiting for a start was meant for an earlier start.
  delete row.run.cancel
  launch(row, given)
}

function startAfterEnd(row: RunRow, { args, origin, dueAt, hasCaller }: Required<Start>): void {
  if (hasCaller) checkStart(row.kind, args)
  const order = origin.order && orderOfSuccessor(origin.order)
  storeSuccessor(row, args, { origin: { ...origin, order }, dueAt })
}

/** Starts a run that is new or has not begun, or ends it if a cancel has come first. */
function launch(row: RunRow, { args, origin, hasCaller, dueAt, hasDelay }: Start): void {
  const { run, kind, now } = row
  const isNew = run.status === 'new'
  const storedAtMicros = run.isStarting && origin.order && unpackOrder(origin.order).at
  open(row, origin)
  if (run.cancel !== undefined) return row.endCancelled(run.cancel)
  if (dueAt !== undefined) delay(row, dueAt)
  try {
    if (row.definition.limits !== undefined) place(run, kind, placementOf(kind, args))
    if (isNew) row.appendArguments(args)
    else replaceArguments(row, args)
  } catch (error) {
    if (hasCaller) throw error
    return fail(row, error)
  }
  if (dueAt === undefined || (dueAt <= now && hasDelay !== true)) row.wake()
  // The time for which a stored start has waited for a replica counts, so that the queue's age shows an outage.
  if (storedAtMicros !== undefined) run.ticket = Math.min(run.ticket, storedAtMicros)
}

function fail(row: RunRow, error: unknown): void {
  logForUsers(row.kind, row.self.key, error)
  row.end('failed', encodeValue({ error }, 'an error'))
}

function open(row: RunRow, { user, trace, parent, order }: Origin): void {
  const { run, kind } = row
  run.id = newId()
  const attributes = { 'greenroom.workflow': kind.name, 'greenroom.run.id': run.id }
  // No process lasts as long as a run. So its span marks only the start, and is the parent of its steps and children.
  const span = currentTracing()?.start(`workflow ${kind.name}`, { kind: 'internal', attributes, from: trace ?? null })
  span?.end('succeeded')
  run.ticket = uniqueMicros(row.now)
  run.user = user
  run.trace = span?.trace ?? trace
  run.parent = parent
  run.isStrict = parent === undefined || parent.isStrict === true
  if (order !== run.order) run.order = order
  if (run.isStarting) delete run.isStarting
}

/** Makes a run sleep before it is queued. */
function delay(row: RunRow, until: number): void {
  row.suspend({ type: 'sleep', id: DELAY_ID, since: row.now, until, scopes: [RUN_SCOPE] })
}

/** Begins a new round of the journal, which drops the old arguments and keeps the pages with signals. */
function replaceArguments(row: RunRow, args: readonly unknown[]): void {
  const { id, round, wait } = row.run
  // Only signals can follow a round's own entries: its mark, which the first round lacks, and its arguments.
  const entries = round === undefined ? 1 : round.firstEntry + 2
  const read = { entries, page: round?.firstPage ?? 0, signalPages: round?.signalPages ?? [] }
  restartRun(row, { type: 'restart', id, args: encodeValue(args, `the arguments of ${row.kind.name}`), read })
  row.run.wait = wait
}
