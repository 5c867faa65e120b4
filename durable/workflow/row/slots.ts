// The handlers by which a run gets its slot, or surely does not.
import type { RunRow } from './run-row.ts'
import { isDrivenBy, slotOf } from '../format/run.ts'
import type { TokenGrant } from '../format/slot-request.ts'
import { isPlaced, place, type Placement } from '../format/placement.ts'

/** Makes a run go on at this replica. If other code has placed it, the caller must repeat this with a placement. */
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
  // The answer to the first commit may have been lost, and only a change starts a driver.
  run.wakes += 1
  if (isDrivenBy(run, row.host.replica)) row.afterCommit(() => queue.worker.onSlotTaken(path, id, grant))
  return 'taken'
}

/** Gives a request that has not taken its slot a new id, so that it never will. Returns whether it has done so. */
export function revoke(row: RunRow, id: string): boolean {
  const isWaiting = row.run.status === 'queued' && row.run.slot === id
  if (isWaiting) row.enqueue()
  return isWaiting
}

/** Returns a slot that a queue of release 0.5.0 has sent. The run asks the dispatcher instead. */
export function refuseOldSlot(row: RunRow, tenant: string, id: string): void {
  if (slotOf(row.run) === id) revoke(row, id)
  else row.send(row.kind.name, tenant, '$release', id)
}
