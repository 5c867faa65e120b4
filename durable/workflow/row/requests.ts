// What callers, parents, children and operators ask of a run. Sends have no order, so each function also expects the others
// to come first.
import { aboutRequest } from '../../../node/errors/error-source.ts'
import { Cancelled, GreenroomError, LimitExceeded } from '../../../node/errors/errors.ts'
import { decode } from '../../../rpc/codec/codec.ts'
import { checkName, childNameOf, treePrefix } from '../../kind/run-names.ts'
import type { Cancel, Parent, StopMode } from '../../kind/run-requests.ts'
import { type EndedStatus, hasEnded } from '../../kind/run-state.ts'
import { uniqueMicros } from '../../kind/start-order.ts'
import { pathOf } from '../../store/format.ts'
import { cancelOfChildren } from '../format/cancels.ts'
import { awaitNewName } from '../format/changes.ts'
import { undoTimeoutIfInTime } from '../format/deadlines.ts'
import { type ChildEntry, readEntries } from '../format/journal.ts'
import { checkJournalRoom, parentOf } from './operations.ts'
import type { RunRow } from './run-row.ts'
import { awaitedNames, isOpen, isStarted, nurseryOf, type OpenNursery, type Outcome, type Run } from '../format/run.ts'
import { adopt } from './starts.ts'
import { dropSuccessor } from './successor.ts'

/** The signals of one run that it has not received, and their different names in UTF-8. The one that it waits for is always taken. @limit Workflows, with MAX_SIGNAL_NAME_BYTES */
const MAX_UNREAD_SIGNALS = 10_000
const MAX_SIGNAL_NAME_BYTES = 500_000
/** A signal, or an entity's cancel, for a key that nobody has started is kept for `keepMs`, but at least this long. @limit Internal */
const EARLY_KEEP_MS = 24 * 60 * 60 * 1_000
/** Children that one commit cancels. */
const STOPPED_AT_ONCE = 2_000

export function signal(row: RunRow, name: unknown, value: unknown): boolean {
  const { run } = row
  const checked = checkSignalName(name)
  if (hasEnded(run)) return false
  awaitNewName(row.definition, run, checked)
  if (!isAwaited(run, checked)) checkSignalRoom(run, checked)
  row.append({ type: 'signal', name: checked, value, at: row.now }, `the signal '${checked}'`)
  run.unread.set(checked, (run.unread.get(checked) ?? 0) + 1)
  if (run.status === 'new') keepForStart(row)
  return true
}

/** Cancels a run for a caller. Returns false unless it is open, or about to be. */
export function cancel(row: RunRow): boolean {
  return cancelAs(row, row.self.user)
}

export function cancelAs(row: RunRow, user: string | undefined): boolean {
  const { run } = row
  if (!isStarted(run) || (hasEnded(run) && run.successor === undefined)) return false
  const by = user === undefined ? 'a caller' : `the user ${user}`
  stop(row, 'cancel', { by, why: `the run ${JSON.stringify(row.self.key)} of ${row.kind.name} was cancelled` })
  return true
}

/** Cancels a run, or kills it: then it ends at once, and none of its code runs. */
export function stop(
  row: RunRow,
  how: StopMode,
  reason: Cancel,
  parent?: Parent,
  ticket: number = uniqueMicros(row.now),
): void {
  if (parent !== undefined && (isOutdated(row.run, parent) || !adopt(row, parent))) return
  const { run } = row
  dropSuccessor(row)
  if (hasEnded(run)) return
  run.decidedAt = Math.max(run.decidedAt ?? 0, ticket)
  run.cancel ??= reason
  if (run.status === 'new') keepForStart(row)
  else if (how === 'kill') kill(row, reason)
  // A run that has not begun has nothing to clean up, and so needs no slot.
  else if (run.begunAt === undefined) row.endCancelled(reason)
  else if (run.status === 'stuck') retryStuck(row)
  else row.checkDriverSoon()
}

/** Passes a cancel or kill on to the children of a nursery, whose names only the journal has. */
export async function stopChildren(
  row: RunRow,
  runId: string,
  nursery: OpenNursery,
  how: StopMode,
  reason: Cancel,
  skipped: number,
): Promise<void> {
  const { run, kind, self } = row
  if (run.id !== runId || nurseryOf(run, nursery.id)?.generation !== nursery.generation) return
  const children = new Map<string, { id: string; workflow: string; hasEnded: boolean }>()
  for await (const entry of readEntries(row.host.loadTimer, pathOf(kind.name, self.key), run, nursery.firstPage)) {
    if (entry.type === 'start' && entry.workflow !== undefined && entry.id.startsWith(`${nursery.id}/`))
      children.set(childNameOf(entry.id), { id: entry.id, workflow: entry.workflow, hasEnded: false })
    if (entry.type === 'child' && entry.nursery === nursery.id) children.get(entry.child)!.hasEnded = true
  }
  for (const [child, { id, workflow, hasEnded: isOver }] of children.entries().drop(skipped).take(STOPPED_AT_ONCE)) {
    const parent = parentOf(row, nursery, child)
    if (!isOver) row.send(workflow, treePrefix(kind.name, self.key) + id, '$stop', how, reason, parent)
  }
  const stopped = skipped + STOPPED_AT_ONCE
  if (children.size > stopped) row.send(kind.name, self.key, '$tell', runId, nursery, how, reason, stopped)
}

export function childEnded(
  row: RunRow,
  { id, nursery: nurseryId, child, generation }: Parent,
  status: EndedStatus,
  encoded: Uint8Array,
  workflows: readonly string[],
  endedAt: number = row.now,
): void {
  const { run } = row
  const nursery = nurseryOf(run, nurseryId)
  if (run.id !== id || !isOpen(run) || nursery === undefined || nursery.generation !== generation) return
  const outcome = decode(encoded) as Outcome
  const isExpected = status === 'cancelled' && cancelOfChildren(run, nursery, row.kind.name) !== undefined
  const result = isExpected ? {} : status === 'cancelled' ? cancelledAlone(child, outcome) : outcome
  const entry: ChildEntry = { type: 'child', nursery: nurseryId, child, ...result }
  row.append(entry)
  run.workflows = [...new Set([...run.workflows, ...workflows])]
  nursery.open -= 1
  const cause =
    'error' in entry && nursery.isSettling !== true
      ? 'failure'
      : nursery.isRace && status === 'done'
        ? 'winner'
        : undefined
  if (endedAt < nursery.deadline && !isExpected) undoTimeoutIfInTime(nursery, cause !== undefined)
  if (cause !== undefined) nursery.cause ??= cause
  if (nursery.cause !== undefined) row.checkDriverSoon()
}

export function retryStuck(row: RunRow): void {
  row.run.misfits = []
  row.wake()
}

/** Whether a parent has been retried since it sent a cancel. */
function isOutdated(run: Run, { id, generation = 0 }: Parent): boolean {
  return run.parent?.id === id && generation < (run.parent.generation ?? 0)
}

function kill(row: RunRow, reason: Cancel): void {
  const { run, kind, self, definition } = row
  const withChildren = run.nurseries.filter((nursery) => nursery.open > 0)
  for (const nursery of withChildren) row.send(kind.name, self.key, '$tell', run.id, nursery, 'kill', reason, 0)
  // Those sends still need the journal.
  row.endCancelled(reason, Math.max(definition.keepMs, withChildren.length > 0 ? EARLY_KEEP_MS : 0))
}

function keepForStart(row: RunRow): void {
  row.run.checkAt = row.now + Math.max(row.definition.keepMs, EARLY_KEEP_MS)
}

function checkSignalName(name: unknown): string {
  try {
    return checkName(name, "a signal's name")
  } catch (error) {
    throw aboutRequest(error)
  }
}

function isAwaited({ wait, unread }: Run, name: string): boolean {
  return awaitedNames(wait).includes(name) && !unread.has(name)
}

function checkSignalRoom(run: Run, name: string): void {
  const { unread } = run
  const cure = 'let the run receive some, and check their names'
  if (unread.values().reduce((sum, count) => sum + count, 0) >= MAX_UNREAD_SIGNALS)
    throw new LimitExceeded('MAX_UNREAD_SIGNALS', `this run has ${MAX_UNREAD_SIGNALS} unread signals: ${cure}`)
  const bytes = unread.has(name) ? 0 : Buffer.byteLength([...unread.keys(), name].join(''))
  if (bytes > MAX_SIGNAL_NAME_BYTES)
    throw new LimitExceeded(
      'MAX_SIGNAL_NAME_BYTES',
      `the names of this run's unread signals have ${bytes} bytes: ${cure}`,
    )
  checkJournalRoom(run)
}

/** The failure of a child that was cancelled from outside. As `Cancelled`, it would pass for the parent's own cancel. */
function cancelledAlone(child: string, outcome: Outcome): Outcome {
  const cause = 'error' in outcome ? outcome.error : undefined
  const why = cause instanceof Cancelled ? ` by ${cause.by}` : ''
  return { error: new GreenroomError('CHILD_CANCELLED', `the child '${child}' was cancelled${why}`, { cause }) }
}
