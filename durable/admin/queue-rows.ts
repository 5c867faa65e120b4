// A queue keeps its own rows among the runs of its workflow. Lists and counts for operators leave them out.
import { isQueueKey, QUEUE_PREFIX } from '../kind/run-names.ts'
import { pathOf, splitPath } from '../store/format.ts'
import { listPages } from '../store/paging.ts'
import type { Store, StoredRow } from '../store/store.ts'
import { isRunRow } from '../workflow/format/run.ts'

export function isQueueRow({ path, state }: StoredRow): boolean {
  return isQueueKey(splitPath(path).key) && isRunRow(state)
}

/** @throws StoreFailed */
export async function countQueueRows(store: Store, kind: string): Promise<number> {
  let count = 0
  for await (const rows of listPages(store, pathOf(kind, QUEUE_PREFIX))) count += rows.filter(isQueueRow).length
  return count
}
