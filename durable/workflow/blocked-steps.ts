// Finds the steps that wait for a run of their own workflow, while its queue has no slot for that run.
import { type Kind, kinds } from '../kind/kind.ts'
import { pathOf } from '../store/format.ts'
import type { Runs } from './runs.ts'
import type { BlockedStep, SelfWait } from './self-waits.ts'

/** The waits of one workflow's steps that a replica examines for `doctor`, the longest first. @limit Internal */
const MAX_EXAMINED_WAITS = 200

/** Returns one such step for each workflow that has any. @throws StoreFailed */
export async function findBlockedSteps(runs: Runs, waits: Iterable<SelfWait>): Promise<BlockedStep[]> {
  const found: BlockedStep[] = []
  for (const [workflow, own] of Map.groupBy(waits, (wait) => wait.workflow)) {
    const blocked = await findBlocked(runs, kinds.get(workflow)!, own.slice(0, MAX_EXAMINED_WAITS))
    if (blocked !== undefined) found.push(blocked)
  }
  return found
}

async function findBlocked(runs: Runs, kind: Kind, waits: readonly SelfWait[]): Promise<BlockedStep | undefined> {
  const { limits, perReplica } = kind.workflow!
  const awaited = await Promise.all(waits.map(({ awaitedKey }) => runs.calls.load(pathOf(kind.name, awaitedKey))))
  const queued = awaited.flatMap((run, at) => (run.status === 'queued' ? { wait: waits[at]!, tenant: run.tenant } : []))
  const [first] = queued
  if (first === undefined) return undefined
  if (runs.drivers.countActive(kind.name) >= perReplica) return { ...first.wait, limit: 'perReplica' }

  const holders = await Array.fromAsync(runs.finder.running(kind), ({ run }) => run.tenant)
  if (holders.length >= (limits?.total?.atOnce ?? Infinity)) return { ...first.wait, limit: 'total.atOnce' }
  const byTenant = Map.groupBy(holders, (tenant) => tenant)
  const blocked = queued.find(({ tenant }) => (byTenant.get(tenant)?.length ?? 0) >= (limits?.atOnce ?? Infinity))
  return blocked && { ...blocked.wait, limit: 'atOnce' }
}
