// A queue keeps its own rows among the runs of its workflow. Lists and counts for operators leave them out.
import { isQueueKey, QUEUE_PREFIX } from '../kind/run-names.ts'
import { pathOf, splitPath } from '../store/format.ts'
import type { Store, StoredRow } from '../store/store.ts'
import { isRunRow } from '../workflow/format/run.ts'

export function isQueueRow({ path, state }: StoredRow): boolean {
  return isQueueKey(splitPath(path).key) && isRunRow(state)
}

/** @throws StoreFailed */
export async function countQueueRows(store: Store, kind: string): Promise<number> {
  const prefix = pathOf(kind, QUEUE_PREFIX)
  let count = 0
  for (let rows = await store.list(prefix); rows.length > 0; rows = await store.list(prefix, rows.at(-1)!.path))
    count += rows.filter(isQueueRow).length
  return count
}
