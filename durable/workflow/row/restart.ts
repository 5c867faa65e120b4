// Begins the next round of a run. Its journal goes on counting, but only the pages with unread signals stay. So a restart
// writes the same however many signals wait.
import { decode } from '../../../rpc/codec/codec.ts'
import { pageName } from '../../store/timer-names.ts'
import type { Restart } from '../format/operation-types.ts'
import type { RunRow } from './run-row.ts'
import type { Run } from '../format/run.ts'

export function restartRun(row: RunRow, restart: Restart): void {
  const { run, now } = row
  // A cancel that has come after the last operation is thrown in the next round, so that the code can clean up.
  if (run.round?.isLast === true) return row.endCancelled(run.cancel!)
  const kept = pagesToKeep(run, restart)
  deletePages(row, kept)
  if (kept.includes(run.pages)) row.closePage()
  run.tail = []
  run.round = {
    at: now,
    firstPage: run.pages,
    firstEntry: run.entries,
    signalPages: kept,
    isLast: run.cancel !== undefined,
  }
  // With a new id, steps get new idempotency keys, and late messages from the last round's children are ignored.
  run.id = restart.id
  run.bytes = 0
  run.shape = 0
  run.wait = undefined
  run.isCounted = false
  delete run.retries
  delete run.shown
  row.append({ type: 'restart', unread: run.unread })
  row.appendArguments(decode(restart.args) as unknown[])
}

/** The pages that may have unread signals: those that the driver has found, and all that have grown since it last read the journal. */
function pagesToKeep({ entries, pages, tail }: Run, { read }: Restart): number[] {
  const end = tail.length > 0 ? pages + 1 : pages
  const unseen = entries === read.entries ? [] : range(read.page, end)
  return [...new Set([...read.signalPages, ...unseen])].toSorted((a, b) => a - b)
}

function deletePages(row: RunRow, kept: readonly number[]): void {
  const { round, pages } = row.run
  // Deleting all pages also removes the call records of failed steps, but would lose a successor's arguments.
  if (row.run.successor === undefined && kept.every((index) => index === pages)) return row.deleteAllPages()
  const stored = new Set([...(round?.signalPages ?? []), ...range(round?.firstPage ?? 0, pages)])
  for (const index of stored.difference(new Set(kept))) row.deletePage(pageName(index))
}

function range(from: number, to: number): number[] {
  return Array.from({ length: to - from }, (_, at) => from + at)
}
