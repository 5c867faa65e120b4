// Decides how an ended run goes on, and stores that. See "Retries" in docs/internals/workflows.md.
import type { RunRetryOptions } from '../../kind/retry-options.ts'
import { baseNameOf, nurseryIdOf } from '../../kind/run-names.ts'
import type { OperationEntry } from '../journal.ts'
import type { RunRow } from '../run-row.ts'
import { type OpenNursery, RUN_SCOPE } from '../run.ts'
import { checkCancels, checkGoesOn, checkKillIsOver, checkReached } from './check-plan.ts'
import { Draft } from './draft.ts'
import { failuresOf, takeBackFailures } from './failures.ts'
import { findTarget, goBack, type Target } from './go-back.ts'
import { CleanedUp } from './refusal.ts'
import { reopenNurseries } from './reopen-nurseries.ts'
import { Trace } from './trace.ts'

export interface Plan {
  readonly draft: Draft
  readonly nurseries: OpenNursery[]
  /** Set if it is a clean-up that has failed. The run then stays cancelled, if it was. */
  readonly finishesCleanUp: boolean
}

interface Wishes extends RunRetryOptions {
  /** Set to replace the stored arguments. */
  readonly args?: readonly unknown[] | undefined
}

/** Edits a draft so that the run can go on. It changes nothing in the row. @param ignored the clean-up found so far @throws RetryRefusal */
export async function planRetry(row: RunRow, wishes: Wishes, ignored: readonly OperationEntry[] = []): Promise<Plan> {
  try {
    return await planWithout(row, wishes, ignored)
  } catch (error) {
    if (!(error instanceof CleanedUp && wishes.ignoreCleanUp === true)) throw error
    return await planRetry(row, wishes, [...ignored, ...error.work])
  }
}

/** Edits a draft so that the run does all its operations anew. Its unread signals stay. */
export async function planNewBeginning(row: RunRow, { args }: Wishes): Promise<Plan> {
  const draft = await Draft.load(row, args)
  for (const entry of draft.operations) draft.undo(entry)
  return { draft, nurseries: [], finishesCleanUp: false }
}

/** Stores the draft, and wakes the run. */
export async function applyPlan(row: RunRow, { draft, nurseries, finishesCleanUp }: Plan): Promise<void> {
  const { run } = row
  const lastStep = draft.operations.findLast((entry) => entry.type === 'step' && !('error' in entry))
  run.unread = (await draft.read()).countUnread()
  draft.save()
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
}

async function planWithout(row: RunRow, wishes: Wishes, ignored: readonly OperationEntry[]): Promise<Plan> {
  const { run, definition } = row
  const { from, ignoreCleanUp, args } = wishes
  const draft = await Draft.load(row, args)
  await checkKillIsOver(row, draft)
  const target = from === undefined ? undefined : findTarget(draft, from, definition)
  const before = await Trace.of(row, await draft.read(), [])
  const unreached = target === undefined && run.cancel === undefined ? findUnreachedFailure(draft, before) : undefined
  if (unreached !== undefined) {
    // Another replica's code may fit. Otherwise the run becomes stuck, and says what to declare.
    draft.remove(unreached.id)
    return { draft, nurseries: [], finishesCleanUp: false }
  }
  if (target !== undefined) goBack(draft, before, target)
  for (const entry of ignored) draft.undo(entry)
  checkReached(draft, before, definition)

  const failures = takeBackFailures(draft, before)
  const finishesCleanUp =
    from === undefined && ignoreCleanUp !== true && failures.some(({ isShielded }) => isShielded === true)
  const nurseries = reopenNurseries(row, draft, before).map((nursery) => withWishes(nursery, wishes, target))
  const cancelled = [...(run.cancel === undefined ? [] : [RUN_SCOPE]), ...nurseries.map(({ id }) => id)]
  if (!finishesCleanUp) checkCancels(draft, before, cancelled)
  checkGoesOn(draft, await Trace.of(row, await draft.read(), nurseries))
  return { draft, nurseries, finishesCleanUp }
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
function withWishes(nursery: OpenNursery, { ignoreCleanUp }: Wishes, target: Target | undefined): OpenNursery {
  const start = target?.named[0]!.id ?? ''
  if (target?.inChild === undefined || nurseryIdOf(start) !== nursery.id) return { ...nursery, ignoreCleanUp }
  return { ...nursery, ignoreCleanUp, goesBack: { start, from: target.inChild } }
}
