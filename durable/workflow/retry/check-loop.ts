// Steps of one name are numbered in the order of their calls. If a fix stops a loop from skipping an item, the stored results of
// the later items go to the wrong ones. The journal does not show the skip, so this finds out whether the loop can skip.
import { baseNameOf, firstTryOf, numberOf, operationId, showId } from '../../kind/run-names.ts'
import type { OperationEntry } from '../journal.ts'
import type { Draft, RunView } from './draft.ts'
import { CleanedUp, GO_BACK } from './refusal.ts'
import { Trace } from './trace.ts'

/** A step that only the fixed code calls, and the stored one of its name before it. */
export interface LongerLoop {
  readonly next: string
  readonly last: OperationEntry
}

/** @param before the replay of the unchanged journal */
export function findLongerLoop({ run }: RunView, draft: Draft, before: Trace): LongerLoop | undefined {
  if (run.status !== 'failed' || before.failure !== undefined) return undefined
  for (const [id, { operation }] of before.calls) {
    if (operation.type !== 'step' || id !== firstTryOf(id) || draft.get(id) !== undefined) continue
    const previous = operationId(baseNameOf(id), numberOf(id) - 1)
    const last = draft.operations.findLast((entry) => firstTryOf(entry.id) === previous)
    if (last !== undefined) return { next: id, last }
  }
  return undefined
}

/** Replays the run with an error in the loop's last item. Returns a warning if that ends the loop. @throws CleanedUp */
export async function checkLoop(row: RunView, draft: Draft, { next, last }: LongerLoop): Promise<string> {
  const journal = await draft.read()
  const error = new Error('a retry is trying whether this error ends its loop')
  journal.operations.set(last.id, { ...journal.operations.get(last.id)!, error })
  const { calls, failure } = await Trace.of(row, journal, [])
  const name = baseNameOf(next)
  const goesOn = last.group === undefined ? calls.get(next)?.follows === last.id : calls.has(next)
  if (goesOn && failure === undefined)
    throw new CleanedUp(
      `its fixed code calls '${name}' more often, in a loop that goes on after an error. If that loop has skipped an item, the stored results would go to the wrong items. If it has skipped none, use --from '${showId(next)}', which repeats nothing. Otherwise ${GO_BACK}`,
    )
  return `goes on at '${showId(next)}'. The earlier steps of that name keep their results by their order, so the fix must not have changed which items they are for`
}
