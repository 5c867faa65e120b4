// Decides how an ended run goes on, and stores that. See "Retries" in docs/internals/workflows.md.
import { areaLog } from '../../../node/actor/log.ts'
import { describeError } from '../../../node/errors/errors.ts'
import type { RunRetryOptions } from '../../kind/retry-options.ts'
import { baseNameOf, nurseryIdOf, showId } from '../../kind/run-names.ts'
import { checkStart } from '../format/check-start.ts'
import type { OperationEntry, RetryEntry } from '../format/journal.ts'
import { describeRun } from '../format/local-calls.ts'
import type { StartOperation } from '../format/operation-types.ts'
import { type RetryRequest, showFlags } from '../format/retry-types.ts'
import { type OpenNursery, RUN_SCOPE } from '../format/run.ts'
import type { RunRow } from '../row/run-row.ts'
import {
  checkCancels,
  checkGoesOn,
  checkKillIsOver,
  checkLoop,
  checkNumbers,
  checkReached,
  checkTimes,
  findNextInLoop,
  loopWarning,
  staleTimeWarning,
} from './check-plan.ts'
import { Draft, type RunView } from './draft.ts'
import { failuresOf, takeBackFailures } from './failures.ts'
import { findTarget, goBack, type Target } from './go-back.ts'
import { blocked, type RetryRefusal, type Verdict } from './refusal.ts'
import { reopenNurseries } from './reopen-nurseries.ts'
import { ReplayTimeout, Trace } from './trace.ts'

export interface Plan {
  readonly type: 'plan'
  readonly draft: Draft
  readonly nurseries: OpenNursery[]
  /** The starts of the unfinished children that go on, in the order of the code. */
  readonly starts: readonly StartOperation[]
  /** Set if the failure was in a clean-up. A cancelled run then stays cancelled. */
  readonly finishesCleanUp: boolean
  /** What the plan must assume. Each is the rest of a sentence that begins with the run. */
  readonly warnings: readonly string[]
}

interface RetryOptions extends RunRetryOptions {
  /** Set to replace the stored arguments. */
  readonly args?: readonly unknown[] | undefined
}

/** What the steps of one plan share. */
interface Planning {
  readonly row: RunView
  readonly options: RetryOptions
  readonly draft: Draft
  /** The replay of the unchanged journal. */
  readonly before: Trace
  readonly target: Target | undefined
}

/** Edits a draft so that the run can go on, or says why it cannot. The row stays unchanged. */
export async function planRetry(row: RunView, options: RetryOptions): Promise<Plan | RetryRefusal> {
  let ignored: readonly OperationEntry[] = []
  for (;;) {
    const result = await planIgnoring(row, options, ignored).catch(refuseIfTimeout)
    if (result.type !== 'cleanedUp' || options.ignoreCleanUp !== true) return result
    ignored = [...ignored, ...result.cleanUp]
  }
}

/** Like {@link planRetry} for a child, which gets new arguments. A child that begins again keeps its unread signals. */
export async function planChild(
  row: RunView,
  given: readonly unknown[],
  options: RunRetryOptions,
): Promise<Plan | RetryRefusal> {
  // After `flow.restart`, a child has arguments of its own.
  const args = row.run.round === undefined ? given : undefined
  const result = checkArguments(row, args) ?? (await planRetry(row, { ...options, args }))
  if (result.type === 'plan' || result.type === 'blocked' || options.restartChildren !== true) return result
  const draft = await Draft.load(row, args)
  for (const entry of draft.operations) draft.undo(entry)
  return planOf(draft)
}

export function recordRetry(row: RunRow, request: Partial<RetryRequest>, more?: Partial<RetryEntry>): void {
  row.append({ type: 'retry', id: '', at: row.now, flags: showFlags(request), ...more })
}

/** Stores the draft, and wakes the run. */
export async function applyPlan(
  row: RunRow,
  { draft, nurseries, starts, finishesCleanUp, warnings }: Plan,
  options: RunRetryOptions,
): Promise<void> {
  const { run } = row
  const lastStep = draft.operations.findLast((entry) => entry.type === 'step' && !('error' in entry))
  run.unread = (await draft.read()).countUnread()
  draft.save(row)
  recordRetry(row, options, { steps: draft.marked, ...clockAfter(row, draft, starts) })
  if (draft.hasMarks || nurseries.length > 0) run.generation = (run.generation ?? 0) + 1
  run.nurseries = nurseries.map((nursery) => ({ ...nursery, generation: run.generation }))
  run.lastStep = lastStep && baseNameOf(lastStep.id)
  run.isCounted = false
  run.progress += 1
  // The replay calls `flow.show` again, up to where the run is now.
  delete run.shown
  if (!finishesCleanUp) takeBackCancel(row)
  row.wake()
  for (const text of warnings) areaLog('store').warn(`${describeRun({ kind: row.kind, key: row.self.key })} ${text}`)
}

/** Makes one plan from a fresh draft. @param ignored the clean-up to forget @throws ReplayTimeout */
async function planIgnoring(
  row: RunView,
  options: RetryOptions,
  ignored: readonly OperationEntry[],
): Promise<Plan | RetryRefusal> {
  const { from, args } = options
  const draft = await Draft.load(row, args)
  const ofKill = await checkKillIsOver(row, draft)
  if (ofKill !== undefined) return ofKill

  const before = await Trace.of(row, await draft.read(), [])
  const nextInLoop = findNextInLoop(row, draft, before)
  const isLoopConfirmed = nextInLoop !== undefined && from === showId(nextInLoop)
  const target = from === undefined || isLoopConfirmed ? undefined : findTarget(draft, from, row.definition)
  if (target !== undefined && 'reason' in target) return target
  const planning = { row, options, draft, before, target }
  const forOtherCode = planForOtherCode(planning)
  if (forOtherCode !== undefined) return forOtherCode

  undoWork(planning, ignored)
  const uncheckedInLoop = from === undefined ? nextInLoop : undefined
  const ofKeptWork = await checkKeptWork(planning, uncheckedInLoop)
  return ofKeptWork ?? (await planWithoutFailures(planning, uncheckedInLoop && loopWarning(uncheckedInLoop)))
}

/** Retries a failed step that this replica's code does not reach. If no other replica's does, the run becomes stuck, and says what to declare. */
function planForOtherCode({ row, draft, before, target }: Planning): Plan | undefined {
  if (target !== undefined || row.run.cancel !== undefined) return undefined
  const unreached = findUnreachedFailure(draft, before)
  if (unreached === undefined) return undefined
  draft.remove(unreached.id)
  return planOf(draft)
}

/** Applies `from` and `ignoreCleanUp` to the draft. */
function undoWork({ row, draft, before, target }: Planning, ignored: readonly OperationEntry[]): void {
  const hasOpenStep = before.calls.values().some(({ operation: { type, id } }) => type === 'step' && !draft.get(id))
  draft.hasInterruptedStep = hasOpenStep && row.run.status === 'cancelled' && target === undefined
  if (target !== undefined) goBack(draft, before, target)
  for (const entry of ignored) draft.undo(entry)
}

/** Checks that each result in the draft still goes to the right call. */
async function checkKeptWork(
  { row, draft, before, target }: Planning,
  nextInLoop: string | undefined,
): Promise<Verdict> {
  let verdict = checkReached(draft, before, row.definition)
  if (target === undefined) verdict ??= checkNumbers(draft, before)
  if (nextInLoop !== undefined) verdict ??= await checkLoop(row, draft, nextInLoop)
  return verdict
}

/** Takes the failures back and reopens their nurseries. A second replay then checks that the code goes on. */
async function planWithoutFailures(planning: Planning, warning: string | undefined): Promise<Plan | RetryRefusal> {
  const { row, options, draft, before, target } = planning
  const failures = await takeBackFailures(row, draft, before)
  const finishesCleanUp =
    options.from === undefined &&
    options.ignoreCleanUp !== true &&
    failures.some(({ isShielded }) => isShielded === true)
  const nurseries = reopenNurseries(row, draft, before).map((nursery) => withRetryOptions(nursery, options, target))
  const cancelled = [...(row.run.cancel === undefined ? [] : [RUN_SCOPE]), ...nurseries.map(({ id }) => id)]
  const ofCancels = finishesCleanUp ? undefined : checkCancels(draft, before, cancelled)
  if (ofCancels !== undefined) return ofCancels

  const starts = Array.from(before.calls.values(), ({ operation }) => operation)
    .filter((operation) => operation.type === 'start')
    .filter(({ id }) => draft.repeated.get(id)?.workflow !== undefined)
  const journal = await draft.read([], clockAfter(row, draft, starts))
  const after = await Trace.of(row, journal, nurseries)
  // A branch can clean up after the function has thrown.
  if (finishesCleanUp && failures.every(({ id }) => after.calls.has(id))) after.failure = undefined
  const ofReplay = (await checkGoesOn(row, draft, before, after)) ?? checkTimes(draft, before, after)
  if (ofReplay !== undefined) return ofReplay

  const warnings = [warning, staleTimeWarning(draft, before, after)].filter((text) => text !== undefined)
  return { type: 'plan', draft, nurseries, starts, finishesCleanUp, warnings }
}

/** A plan that only stores its draft. */
function planOf(draft: Draft): Plan {
  return { type: 'plan', draft, nurseries: [], starts: [], finishesCleanUp: false, warnings: [] }
}

function refuseIfTimeout(error: unknown): RetryRefusal {
  if (error instanceof ReplayTimeout) return blocked(error.message)
  throw error
}

/**
 * Decides whether `flow.now()` moves to the retry's time. It stays if a repeated step may have passed it to an entity,
 * because that call would commit again with another time.
 */
function clockAfter({ now }: RunView, draft: Draft, starts: Plan['starts']): Partial<RetryEntry> {
  const hasSentNoTime = draft.repeated
    .values()
    .every(({ type, hasSentTime }) => type !== 'step' || hasSentTime === false)
  return { at: now, setsTime: hasSentNoTime && !draft.hasInterruptedStep, lastStart: starts.at(-1)?.id }
}

function checkArguments({ kind }: RunView, args: readonly unknown[] | undefined): Verdict {
  try {
    if (args !== undefined) checkStart(kind, args)
    return undefined
  } catch (error) {
    return blocked(`its new arguments are refused (${describeError(error)})`)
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
function withRetryOptions(
  nursery: OpenNursery,
  { ignoreCleanUp, restartChildren }: RetryOptions,
  target: Target | undefined,
): OpenNursery {
  const withOptions = { ...nursery, ignoreCleanUp, restartChildren }
  const start = target?.named[0]!.id ?? ''
  if (target?.inChild === undefined || nurseryIdOf(start) !== nursery.id) return withOptions
  return { ...withOptions, goesBack: { start, from: target.inChild } }
}
