// Opens the nurseries whose ends a retry has removed. The code starts their unfinished children again, so that `atOnce`
// holds and a fix can give them other arguments.
import { cancelId, joinId, nurseryIdOf, startId } from '../../kind/run-names.ts'
import type { OperationEntry } from '../format/journal.ts'
import { newNursery } from '../row/operations.ts'
import type { OpenNursery } from '../format/run.ts'
import type { Draft, RunView } from './draft.ts'
import type { Trace } from './trace.ts'

/** Removes the starts of the unfinished children, and returns the nurseries, the outermost first. */
export function reopenNurseries({ run, now }: RunView, draft: Draft, trace: Trace): OpenNursery[] {
  return draft.operations
    .filter((entry) => isUnjoined(entry, draft))
    .flatMap(({ id }) => {
      const operation = trace.calls.get(id)?.operation
      if (operation?.type !== 'nursery') return []
      const finished = keepFinishedChildren(draft, id)
      const nursery: OpenNursery = {
        ...newNursery(operation, run.round?.firstPage ?? 0, now),
        started: finished.length,
        isReopened: true,
      }
      if (nursery.isRace && finished.some((start) => draft.hasResult(start))) nursery.cause = 'winner'
      if (draft.get(cancelId(id)) !== undefined) nursery.hasCancelledChildren = true
      return [nursery]
    })
}

function isUnjoined(entry: OperationEntry, draft: Draft): boolean {
  return entry.type === 'nursery' && !('error' in entry) && draft.get(joinId(entry.id)) === undefined
}

/** Returns the starts that stay. A failed child stays too if `next` has given it to the code. */
function keepFinishedChildren(draft: Draft, nursery: string): string[] {
  const inside = draft.operations.filter(({ id }) => nurseryIdOf(id) === nursery)
  const given = inside.filter((entry) => entry.type === 'next' && !('error' in entry)).length
  const ended = (draft.children.get(nursery) ?? []).map(({ child }) => startId(nursery, child))
  const finished = new Set(ended.filter((start, at) => at < given || draft.hasResult(start)))
  for (const { type, id } of inside) if (type === 'start' && !finished.has(id)) draft.remove(id)
  return [...finished]
}
