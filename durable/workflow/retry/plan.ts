// Decides how an ended run goes on, and stores that. See "Retries" in docs/internals/workflows.md.
import { areaLog } from '../../../node/actor/log.ts'
import { describeError } from '../../../node/errors/errors.ts'
import type { RunRetryOptions } from '../../kind/retry-options.ts'
import { baseNameOf, nurseryIdOf, showId } from '../../kind/run-names.ts'
import { checkStart } from '../format/check-start.ts'
import type { OperationEntry, RetryEntry } from '../format/journal.ts'
import { describeRun } from '../format/local-calls.ts'
import type { StartOperation } from '../format/operation-types.ts'
import type { RunRow } from '../row/run-row.ts'
import { type OpenNursery, RUN_SCOPE } from '../format/run.ts'
import { checkLoop, findNextInLoop } from './check-loop.ts'
import { checkCancels, checkGoesOn, checkKillIsOver, checkNumbers, checkReached, checkTimes } from './check-plan.ts'
import { Draft, type RunView } from './draft.ts'
import { failuresOf, takeBackFailures } from './failures.ts'
import { findTarget, goBack, type Target } from './go-back.ts'
import { CleanedUp, RetryRefusal } from './refusal.ts'
import { reopenNurseries } from './reopen-nurseries.ts'
import { type RetryRequest, showFlags } from '../format/retry-types.ts'
import { Trace } from './trace.ts'

export interface Plan {
  readonly draft: Draft
  readonly nurseries: OpenNursery[]
  /** Those of the unfinished children that go on, in the order of the code. */
  readonly starts: readonly StartOperation[]
  /** Set if it is a clean-up that has failed. The run then stays cancelled, if it was. */
  readonly finishesCleanUp: boolean
  /** What the plan must assume. Each is the rest of a sentence that begins with the run. */
  readonly warnings?: readonly string[]
}

interface Wishes extends RunRetryOptions {
  /** Set to replace the stored arguments. */
  readonly args?: readonly unknown[] | undefined
}

/** Edits a draft so that the run can go on. It changes nothing in the row. @param ignored the clean-up found so far @throws RetryRefusal */
export async function planRetry(row: RunView, wishes: Wishes, ignored: readonly OperationEntry[] = []): Promise<Plan> {
  try {
    return await planWithout(row, wishes, ignored)
  } catch (error) {
    if (!(error instanceof CleanedUp && error.ignorable.length > 0 && wishes.ignoreCleanUp === true)) throw error
    return await planRetry(row, wishes, [...ignored, ...error.ignorable])
  }
}

/** The same for a child, which gets new arguments. If it begins again, its unread signals stay. @throws RetryRefusal */
export async function planChild(row: RunView, given: readonly unknown[], options: RunRetryOptions): Promise<Plan> {
  // After a restart it has arguments of its own.
  const args = row.run.round === undefined ? checkedArguments(row, given) : undefined
  try {
    return await planRetry(row, { ...options, args })
  } catch (error) {
    if (!(error instanceof CleanedUp && options.restartChildren === true)) throw error
    const draft = await Draft.load(row, args)
    for (const entry of draft.operations) draft.undo(entry)
    return { draft, nurseries: [], starts: [], finishesCleanUp: false }
  }
}

export function recordRetry(row: RunRow, request: Partial<RetryRequest>, more?: Partial<RetryEntry>): void {
  row.append({ type: 'retry', id: '', at: row.now, flags: showFlags(request), ...more })
}

/** Stores the draft, and wakes the run. */
export async function applyPlan(
  row: RunRow,
  { draft, nurseries, starts, finishesCleanUp, warnings = [] }: Plan,
  options: RunRetryOptions,
): Promise<void> {
  const { run } = row
  const lastStep = draft.operations.findLast((entry) => entry.type === 'step' && !('error' in entry))
  run.unread = (await draft.read()).countUnread()
  draft.save(row)
  recordRetry(row, options, { steps: draft.marked, ...clockAfter(row, draft, starts) })
  if (draft.hasMarks || nurseries.length > 0) {
    run.generation = (run.generation ?? 0) + 1
    row.requireVersion()
  }
  run.nurseries = nurseries.map((nursery) => ({ ...nursery, generation: run.generation }))
  run.lastStep = lastStep && baseNameOf(lastStep.id)
  run.failedStep = undefined
  run.isCounted = false
  run.progress += 1
  // The replay shows it again, up to where the run is now.
  delete run.shown
  if (!finishesCleanUp) takeBackCancel(row)
  row.wake()
  for (const text of warnings) areaLog('store').warn(`${describeRun({ kind: row.kind, key: row.self.key })} ${text}`)
}

async function planWithout(row: RunView, wishes: Wishes, ignored: readonly OperationEntry[]): Promise<Plan> {
  const { run, definition } = row
  const { from, ignoreCleanUp, args } = wishes
  const draft = await Draft.load(row, args)
  await checkKillIsOver(row, draft)
  const before = await Trace.of(row, await draft.read(), [])
  const nextInLoop = findNextInLoop(row, draft, before)
  const isLoopConfirmed = nextInLoop !== undefined && from === showId(nextInLoop)
  const target = from === undefined || isLoopConfirmed ? undefined : findTarget(draft, from, definition)
  const unreached = target === undefined && run.cancel === undefined ? findUnreachedFailure(draft, before) : undefined
  if (unreached !== undefined) {
    // Another replica's code may fit. Otherwise the run becomes stuck, and says what to declare.
    draft.remove(unreached.id)
    return { draft, nurseries: [], starts: [], finishesCleanUp: false }
  }
  const hasOpenStep = before.calls.values().some(({ operation: { type, id } }) => type === 'step' && !draft.get(id))
  draft.hasInterruptedStep = hasOpenStep && run.status === 'cancelled' && target === undefined
  if (target !== undefined) goBack(draft, before, target)
  for (const entry of ignored) draft.undo(entry)
  checkReached(draft, before, definition)
  if (target === undefined) checkNumbers(draft, before)
  const loopWarning =
    nextInLoop !== undefined && from === undefined ? await checkLoop(row, draft, nextInLoop) : undefined

  const failures = await takeBackFailures(row, draft, before)
  const finishesCleanUp =
    from === undefined && ignoreCleanUp !== true && failures.some(({ isShielded }) => isShielded === true)
  const nurseries = reopenNurseries(row, draft, before).map((nursery) => withWishes(nursery, wishes, target))
  const cancelled = [...(run.cancel === undefined ? [] : [RUN_SCOPE]), ...nurseries.map(({ id }) => id)]
  if (!finishesCleanUp) checkCancels(draft, before, cancelled)
  const starts = Array.from(before.calls.values(), ({ operation }) => operation)
    .filter((operation) => operation.type === 'start')
    .filter(({ id }) => draft.repeated.get(id)?.workflow !== undefined)
  const journal = await draft.read([], clockAfter(row, draft, starts))
  const after = await Trace.of(row, journal, nurseries)
  // A branch can clean up after the function has thrown.
  if (finishesCleanUp && failures.every(({ id }) => after.calls.has(id))) after.failure = undefined
  await checkGoesOn(row, draft, before, after)
  const warnings = [loopWarning, checkTimes(draft, before, after)].filter((text) => text !== undefined)
  return { draft, nurseries, starts, finishesCleanUp, warnings }
}

/** A step may have passed `flow.now()` to an entity. With another time, that call would commit again. */
function clockAfter({ now }: RunView, draft: Draft, starts: Plan['starts']): Partial<RetryEntry> {
  const hasSentNoTime = draft.repeated
    .values()
    .every(({ type, hasSentTime }) => type !== 'step' || hasSentTime === false)
  return { at: now, setsTime: hasSentNoTime && !draft.hasInterruptedStep, lastStart: starts.at(-1)?.id }
}

function checkedArguments({ kind }: RunView, args: readonly unknown[]): readonly unknown[] {
  try {
    checkStart(kind, args)
    return args
  } catch (error) {
    throw new RetryRefusal(`its new arguments are refused (${describeError(error)})`)
  }
}

/** A run's last operation and only failure, if that is a plain step which this replica's code does not get to. */
function findUnreachedFailure(draft: Draft, { calls, problem }: Trace): OperationEntry | undefined {
  const [failure] = failuresOf(draft)
  const { operations } = draft
  if (failure?.type !== 'step' || failure !== operations.at(-1) || problem === undefined) return undefined
  // If only that step is missed, it may have been renamed, and would then get another key.
  const isEarlierMissed = operations.some((entry) => entry !== failure && !calls.has(entry.id))
  return isEarlierMissed && failure.isShielded !== true && failure.group === undefined ? failure : undefined
}

function takeBackCancel({ run }: RunRow): void {
  delete run.cancel
  delete run.cancelsThrown
  if (run.round !== undefined) run.round = { ...run.round, isLast: false }
}

/** Stores what the nursery passes on to the retries of its children. */
function withWishes(
  nursery: OpenNursery,
  { ignoreCleanUp, restartChildren }: Wishes,
  target: Target | undefined,
): OpenNursery {
  const told = { ...nursery, ignoreCleanUp, restartChildren }
  const start = target?.named[0]!.id ?? ''
  if (target?.inChild === undefined || nurseryIdOf(start) !== nursery.id) return told
  return { ...told, goesBack: { start, from: target.inChild } }
}
