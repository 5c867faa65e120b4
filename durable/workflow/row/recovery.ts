// Replaces a run's driver that is gone, silent or stopping, or whose code does not match the journal.
import { DRIVER_SILENCE_MS } from '../../routing/liveness.ts'
import { isSameReplica, type ReplicaId } from '../../routing/replica-id.ts'
import { waitsForRemoved } from '../format/changes.ts'
import type { Assignment, Fence } from '../format/operation-types.ts'
import { drivenRun } from './operations.ts'
import { retryStuck } from './requests.ts'
import { EARLY_CHECK_MS, type RunRow, STUCK_RETRY_MS } from './run-row.ts'
import { isDrivenBy, isDelayed, isOpen, type Run, type RunningRun } from '../format/run.ts'
import { isSuspect, STUCK_AFTER_CRASHES } from '../format/suspects.ts'

/** How many replicas with a replay mismatch a run remembers. */
const MAX_MISMATCHED_REPLICAS = 256

/** Deletes an expired run, tries a stuck one again, or checks the driver. `settle` then sees to the waits and deadlines. */
export function onTimer(row: RunRow): void {
  const { run } = row
  if (isDelayed(run) && row.now >= run.wait!.until) return row.wake()
  if (row.now < run.checkAt) return
  if (!isOpen(run)) row.delete()
  else if (run.status === 'stuck') retryStuck(row)
  else check(row)
}

/** Makes sure that a run which can go on has a driver. */
export function check(row: RunRow): void {
  const { run, host, kind, self } = row
  if (run.status === 'stuck' && run.misfits.length > 0 && host.chooseDriver(kind, self.key, run, false)) row.wake()
  else if (waitsForRemoved(row.definition, run)) row.wake()
  else if (run.status === 'running') checkDriver(row, run)
}

/** A replica that stops as planned gives its run up. */
export function leave(row: RunRow, fence: Fence): void {
  if (drivenRun(row, fence) === undefined) return
  row.run.stops += 1
  row.wake()
  row.checkDriverSoon()
}

/** Passes a run to the next replica. If none is left, the run is stuck, and this returns true. */
export function onReplayMismatch(row: RunRow, fence: Fence, problem: string): boolean {
  const { run, host, kind, self } = row
  // The code can make a mistake after the run has begun to wait.
  const isWaiting = run.status === 'waiting' && run.id === fence.id && run.progress === fence.progress
  if (!isWaiting && drivenRun(row, fence) === undefined) return false
  // A dispatcher picks a replica with a known mismatch only if it has no other.
  const isRepeat = run.misfits.some((replica) => isSameReplica(replica, host.replica))
  if (!isRepeat) run.misfits = [...run.misfits, host.replica].slice(-MAX_MISMATCHED_REPLICAS)
  if (isWaiting || isRepeat || !host.chooseDriver(kind, self.key, run, false)) row.markStuck(problem, STUCK_RETRY_MS)
  else row.wake()
  row.checkDriverSoon()
  return run.status === 'stuck'
}

/**
 * Shows that the driver is alive. The change of the row voids any takeover that was decided before. A suspected run's
 * turn also begins here.
 */
export function confirm(row: RunRow, fence: Fence): boolean {
  const run = drivenRun(row, fence)
  if (run === undefined) return false
  run.wakes += 1
  if (isSuspect(run)) run.isBeingTried = true
  return true
}

/** Replaces a lost driver. A run that seems to crash its replicas becomes stuck instead, and the reason is returned. */
export function takeOver(row: RunRow, seen: Assignment): string | void {
  const { run } = row
  const isUnchanged = run.id === seen.id && run.progress === seen.progress && run.wakes === seen.wakes
  if (!isUnchanged || !isDrivenBy(run, seen.driver)) return
  // A suspected run that was still waiting for its turn cannot have caused the crash.
  if (isSuspect(run) && run.isBeingTried !== true) return row.wake()
  run.crashes += 1
  if (run.crashes < STUCK_AFTER_CRASHES) return row.wake()
  run.misfits = []
  const problem = `its replica has ended or fallen silent ${run.crashes} times in a row, which its next step may cause: correct that step and use 'greenroom runs retry', or cancel the run`
  row.markStuck(problem, STUCK_RETRY_MS)
  return problem
}

export function assignmentOf({ id, progress, wakes }: Run, driver: ReplicaId): Assignment {
  return { id, progress, wakes, driver }
}

function checkDriver(row: RunRow, run: RunningRun): void {
  const { host, kind, self } = row
  if (run.driver === undefined) return row.wake()
  // Another replica has handed the run over, without knowing this one's limits or room.
  const isHandedOver = isDrivenBy(run, host.replica) && run.slot === undefined && !host.isActive(row.path)
  if (isHandedOver && !row.queue.worker.admit(row.path)) return row.enqueue()
  const silentMs = host.silenceOf(kind, run.driver)
  if (silentMs >= DRIVER_SILENCE_MS) host.takeOverIfLost(kind, self.key, assignmentOf(run, run.driver))
  // This commit notifies the driver's replica again, which may have missed the commit that gave it the run.
  else run.wakes += 1
  if (silentMs === 0) row.checkLater()
  else run.checkAt = row.now + EARLY_CHECK_MS
}
