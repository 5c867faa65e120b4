// Finds another driver for a run whose own is gone, silent, stopping, or has code that does not fit.
import { backoffMs, jitter } from '../../node/async/backoff.ts'
import { DRIVER_SILENCE_MS } from '../routing/liveness.ts'
import { isSameReplica } from '../routing/replica-id.ts'
import { type Fence, passesFence } from './operations.ts'
import { retryStuck } from './requests.ts'
import { DOUBT_CHECK_MS, type RunRow, STUCK_RETRY_MS } from './run-row.ts'
import { isOpen } from './run.ts'

/** A run is stuck after it has lost this many replicas without progress. It is tried again with a growing delay. @limit Internal */
const STUCK_AFTER_CRASHES = 5
/** The replicas that a run remembers not to fit. */
const MAX_MISFITS = 256

/** The row's timer. `settle` then sees to the waits and deadlines. */
export function onTimer(row: RunRow): void {
  const { run } = row
  if (row.now < run.checkAt) return
  if (!isOpen(run)) row.self.delete()
  else if (run.status === 'stuck') retryStuck(row)
  else check(row)
}

/** Makes sure that a run which can go on has a driver. */
export function check(row: RunRow): void {
  const { run, host, kind, self } = row
  if (run.status === 'stuck' && run.misfits.length > 0 && host.chooseDriver(kind, self.key, run.misfits, false))
    row.wake()
  else if (run.status === 'running') checkDriver(row)
}

/** A replica that stops as planned gives its run up. */
export function leave(row: RunRow, fence: Fence): void {
  if (!passesFence(row, fence)) return
  row.run.stops += 1
  row.drive()
  row.doubtDriver()
}

/** Passes a run to the next replica. If none is left, the run is stuck, and this returns true. */
export function misfit(row: RunRow, fence: Fence, problem: string): boolean {
  if (!passesFence(row, fence)) return false
  const { run } = row
  run.misfits = [...run.misfits, row.host.replica].slice(-MAX_MISFITS)
  run.problem = problem
  row.drive()
  row.doubtDriver()
  if (run.driver === undefined) row.halt('stuck', row.now + STUCK_RETRY_MS)
  return run.status === 'stuck'
}

function checkDriver(row: RunRow): void {
  const { run, host, kind } = row
  if (run.driver === undefined) return row.drive()
  const silentMs = isSameReplica(run.driver, host.replica) ? 0 : host.silenceOf(kind, run.driver)
  if (silentMs >= DRIVER_SILENCE_MS) return takeOver(row)
  // The commit reminds the driver's replica, which may have missed the first one.
  run.wakes += 1
  if (silentMs === 0) row.checkLater()
  else run.checkAt = row.now + DOUBT_CHECK_MS
}

function takeOver(row: RunRow): void {
  const { run } = row
  run.crashes += 1
  if (run.crashes < STUCK_AFTER_CRASHES) return row.drive()
  run.misfits = []
  run.problem = `its replica has ended or fallen silent ${run.crashes} times in a row, which its next step may cause: correct that step, or cancel the run`
  const delayMs = Math.ceil(jitter(backoffMs(run.crashes - STUCK_AFTER_CRASHES, 1_000, STUCK_RETRY_MS / 2)))
  row.halt('stuck', row.now + delayMs)
}
