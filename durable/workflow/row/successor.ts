// Keeps the run that `replace` has asked for until the present one has ended.
import { hasEnded } from '../../kind/run-state.ts'
import { fromBytes } from '../../store/format.ts'
import { unpackCall } from '../../store/stored-call.ts'
import { pageName } from '../../store/timer-names.ts'
import { PageMissing } from '../format/journal.ts'
import type { RunRow } from './run-row.ts'
import type { Successor } from '../format/run.ts'

/** The page with the successor's arguments, for which the row has no room. No journal uses this index. */
const ARGUMENTS_PAGE = -1

export function storeSuccessor(row: RunRow, args: readonly unknown[], successor: Successor): void {
  row.self.setPage(ARGUMENTS_PAGE, args)
  row.run.successor = successor
  if (hasEnded(row.run)) row.callSuccessor()
}

export function dropSuccessor(row: RunRow): void {
  const { run } = row
  if (run.successor === undefined) return
  delete run.successor
  row.deletePage(pageName(ARGUMENTS_PAGE))
  if (hasEnded(run)) run.checkAt = run.endedAt + row.definition.keepMs
}

/** @throws PageMissing, StoreFailed */
export async function loadSuccessorArguments({ host, path }: RunRow): Promise<readonly unknown[]> {
  const page = await host.loadTimer({ path, name: pageName(ARGUMENTS_PAGE) })
  if (page === undefined) throw new PageMissing("its successor's arguments are not in the store")
  return unpackCall(fromBytes(page.body)).args
}
