// Decides how an ended run goes on, and stores that. See "Retries" in docs/internals/workflows.md.
import { baseNameOf, childNameOf, nurseryIdOf } from '../../kind/run-names.ts'
import type { OperationEntry } from '../journal.ts'
import type { RunRow } from '../run-row.ts'
import { type OpenNursery, RUN_SCOPE } from '../run.ts'
import { checkCancels, checkGoesOn, checkKillIsOver, checkReached } from './check-plan.ts'
import type { Draft } from './draft.ts'
import { takeBackFailures } from './failures.ts'
import { findNamed, goBack } from './go-back.ts'
import { reopenNurseries } from './reopen-nurseries.ts'
import { Trace } from './trace.ts'

export interface Plan {
  readonly nurseries: OpenNursery[]
  /** Set if it is a clean-up that has failed. The run then stays cancelled, if it was. */
  readonly finishesCleanUp: boolean
}

/** Edits the draft so that the run can go on. It changes nothing in the row. @throws RetryRefusal */
export async function planRetry(row: RunRow, draft: Draft, from: string | undefined): Promise<Plan> {
  const { run, definition } = row
  await checkKillIsOver(row, draft)
  const named = from === undefined ? [] : findNamed(draft, from, definition)
  const before = await Trace.of(row, await draft.read(), [])
  if (named.length > 0) goBack(draft, before, named)
  checkReached(draft, before, definition)

  const failures = takeBackFailures(draft, before)
  const finishesCleanUp = from === undefined && failures.some(({ isShielded }) => isShielded === true)
  const nurseries = reopenNurseries(row, draft, before).map((nursery) => withNamedChild(nursery, named))
  const cancelled = [...(run.cancel === undefined ? [] : [RUN_SCOPE]), ...nurseries.map(({ id }) => id)]
  if (!finishesCleanUp) checkCancels(draft, before, cancelled)
  checkGoesOn(draft, await Trace.of(row, await draft.read(), nurseries))
  return { nurseries, finishesCleanUp }
}

/** Edits the draft so that the run does all its operations anew. Its unread signals stay. */
export function planNewBeginning(draft: Draft): Plan {
  for (const entry of draft.operations) draft.undo(entry)
  return { nurseries: [], finishesCleanUp: false }
}

/** Stores the draft, and wakes the run. */
export async function applyPlan(row: RunRow, draft: Draft, { nurseries, finishesCleanUp }: Plan): Promise<void> {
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

function takeBackCancel({ run }: RunRow): void {
  delete run.cancel
  delete run.cancelsThrown
  if (run.round !== undefined) run.round = { ...run.round, isLast: false }
}

function withNamedChild(nursery: OpenNursery, named: readonly OperationEntry[]): OpenNursery {
  const start = named.find(({ type, id }) => type === 'start' && nurseryIdOf(id) === nursery.id)
  return start === undefined ? nursery : { ...nursery, namedChild: childNameOf(start.id) }
}
