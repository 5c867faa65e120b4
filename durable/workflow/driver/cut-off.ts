// Aborts the steps of a replica that has lost its store while others may have it. No cancel could reach those steps, and
// their runs are about to go on elsewhere.
import { areaLog } from '../../../node/actor/log.ts'
import type { ActorRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import { CUT_OFF_MS, type Liveness } from '../../routing/liveness.ts'
import type { ReplicaDirectory } from '../../routing/replica-directory.ts'
import { storeTask } from '../../store/retry-log.ts'
import type { Drivers } from './drivers.ts'

const CHECK_MS = 1_000

export interface CutOffOptions {
  readonly runtime: ActorRuntime
  readonly directory: ReplicaDirectory
  readonly liveness: Liveness
  readonly drivers: Drivers
  readonly workflows: readonly string[]
}

/** Runs until the actor is cancelled. */
export function abortStepsWhenCutOff(options: CutOffOptions): void {
  const { runtime, drivers, workflows } = options
  /** For each workflow, since when this replica has been cut off, by `performance.now()`. */
  const cutOff = new Map<string, number>()
  const check = (workflow: string): void => {
    if (!isCutOff(options, workflow)) return void cutOff.delete(workflow)
    const since = cutOff.getOrInsert(workflow, performance.now())
    if (performance.now() - since < CUT_OFF_MS) return
    const count = drivers.abortSteps(workflow)
    if (count > 0)
      areaLog('store').warn(`this replica is cut off from its store, and leaves its steps of ${workflow} to others`)
  }
  const task = storeTask(runtime.scope, 'checking for a cut-off', CHECK_MS, async () => {
    for (const workflow of workflows) check(workflow)
    return CHECK_MS
  })
  task.runAfter(CHECK_MS)
}

/**
 * Whether this replica lacks the store while another may have it. If all replicas answer and all lack the store, no run can
 * be taken over, so long steps may continue through the outage.
 */
function isCutOff({ runtime, directory, liveness }: CutOffOptions, workflow: string): boolean {
  if (!liveness.heartbeat.isLate) return false
  const replicas = directory.replicasOf(workflow)
  const all = replicas.router.members.select()
  for (const replica of all) if (replica.record.peerId !== runtime.self.id) replicas.probe(replica)
  if (replicas.candidates('').length < all.length) return true
  return liveness.mesh.lostWithin(workflow, Infinity).length > 0 || liveness.hasOutsiders
}
