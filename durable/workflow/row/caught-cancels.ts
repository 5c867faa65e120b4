import { backoffMs } from '../../../node/async/backoff.ts'
import { baseNameOf } from '../../kind/run-names.ts'
import { isCancelled } from '../format/cancels.ts'
import type { Advance } from '../format/operation-types.ts'
import type { RunRow } from './run-row.ts'

/**
 * A run that has caught this many cancels pauses after every few more, for up to the last number.
 * @limit Internal, with CANCELS_BETWEEN_PAUSES MAX_CANCEL_PAUSE_MS
 */
const MAX_CAUGHT_CANCELS = 100
const CANCELS_BETWEEN_PAUSES = 20
const MAX_CANCEL_PAUSE_MS = 8_000

/** Pauses a run whose loop catches its cancel. It would write without end, and keep its slot. @param last a commit's last operation */
export function slowCaughtCancels(row: RunRow, last: Advance['operations'][number] | undefined): void {
  const { run } = row
  // A block may have asked for thousands of starts before the cancel.
  if (last === undefined || !('scopes' in last) || last.type === 'start') return
  if (run.status !== 'running' || !isCancelled(run, last.scopes)) return
  run.cancelsThrown = (run.cancelsThrown ?? 0) + 1
  const pauses = (run.cancelsThrown - MAX_CAUGHT_CANCELS) / CANCELS_BETWEEN_PAUSES
  if (pauses < 0 || !Number.isInteger(pauses)) return
  const problem = `it has caught its cancel ${run.cancelsThrown} times, last at '${baseNameOf(last.id)}', and is slowed: let its loop throw Cancelled on, or use 'greenroom runs kill'`
  row.markStuck(problem, backoffMs(pauses, 1_000, MAX_CANCEL_PAUSE_MS))
}
