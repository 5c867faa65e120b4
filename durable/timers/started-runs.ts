// Tells a schedule with `skipWhileOpen` whether the runs of its last call have ended.
import { decode } from '../../rpc/codec/codec.ts'
import { hasEnded, type RunStatus } from '../kind/run-state.ts'
import { fromBytes, STORE_PAGE } from '../store/format.ts'
import type { Store, StoreResult } from '../store/store.ts'
import { unpackCall } from '../store/stored-call.ts'
import { type StartedRun, startedRunsName } from '../store/timer-names.ts'

/** @param target the path of the schedule's entity @throws StoreFailed */
export async function hasOpenRuns(store: Store, target: string, schedule: string): Promise<boolean> {
  const [record] = await store.load([{ path: target, timer: startedRunsName(schedule), skipsState: true }])
  if (record!.timer === undefined) return false
  const runs = unpackCall(fromBytes(record!.timer.body)).args as StartedRun[]
  while (runs.length > 0) {
    const loaded = await store.load(runs.slice(0, STORE_PAGE).map(([path, timer]) => ({ path, timer })))
    if (loaded.some(isOpen)) return true
    runs.splice(0, loaded.length)
  }
  return false
}

/** A run whose start is still on its way counts as open. The send and the row come from one snapshot. */
function isOpen({ timer: send, state }: StoreResult): boolean {
  if (send !== undefined) return true
  if (state === undefined) return false
  const run = decode(state) as { status: RunStatus; successor?: unknown }
  return run.successor !== undefined || (run.status !== 'new' && !hasEnded(run))
}
