// The handlers of `$take` and `$revoke`. Both commit on the run's row, so only one of them succeeds for a slot.
import type { RunRow } from './run-row.ts'
import { isDrivenBy, slotOf } from '../format/run.ts'
import type { TokenGrant } from '../format/slot-request.ts'
import { isPlaced, place, type Placement } from '../format/placement.ts'

/**
 * Makes a queued run `running` at this replica, if its request still has this id. Returns `unplaced` if other code has
 * computed the run's tenant and priority. The worker must then compute them again, and pass them as `placement`.
 */
export function take(row: RunRow, id: string, grant: TokenGrant, placement?: Placement): 'taken' | 'gone' | 'unplaced' {
  const { run, kind, queue, path } = row
  if (slotOf(run) !== id) return 'gone'
  if (run.status === 'queued') {
    if (placement === undefined && !isPlaced(run, kind)) return 'unplaced'
    if (placement !== undefined && placement.tenant !== run.tenant) {
      row.enqueue(placement)
      return 'gone'
    }
    if (placement !== undefined) place(run, kind, placement)
    row.takeSlot()
  }
  // Only a changed row starts a driver. So a repeat changes the row too, in case the first commit's answer was lost.
  run.wakes += 1
  if (isDrivenBy(run, row.host.replica)) row.afterCommit(() => queue.worker.onSlotTaken(path, id, grant))
  return 'taken'
}

/** Gives a run that is still queued a new request id, so that a late `$take` fails. Returns whether it has done so. */
export function revoke(row: RunRow, id: string): boolean {
  const isWaiting = row.run.status === 'queued' && row.run.slot === id
  if (isWaiting) row.enqueue()
  return isWaiting
}
