import type { MeshView } from '../../kit/mesh/mesh-view.ts'
import type { QueueReport } from '../../../durable/admin/builtins.ts'
import { STARTED_STATUSES } from '../../../durable/kind/run-state.ts'
import type { RunCounts, StartedStatus } from '../../../durable/workflow/read/stored-runs.ts'
import type { RunValue, TreeRow } from '../../../durable/workflow/format/tree-rows.ts'
import type { RunQuery, RunSummary } from '../messages.ts'
import { countRuns, findRuns, readQueue, readRunTree, readRunValues } from './ask-runs.ts'

/** Reads the runs of one workflow, from its replicas or from the store. Nothing in an answer is escaped yet. */
export interface RunSource {
  count(): Promise<RunCounts<StartedStatus>>
  readQueue(): Promise<QueueReport | undefined>
  /** Returns the newest runs. `isPartial` says that there was too much to read. */
  find(query: Omit<RunQuery, 'workflow'>, limit: number): Promise<{ runs: RunSummary[]; isPartial: boolean }>
  readTree(key: string, folds: boolean): Promise<TreeRow[]>
  readValues(key: string, ids: readonly string[]): Promise<RunValue[]>
}

export function replicaSource(meshView: MeshView, workflow: string): RunSource {
  return {
    async count() {
      const counts = STARTED_STATUSES.map(async (status) => [status, await countRuns(meshView, workflow, status)])
      return {
        counts: Object.fromEntries(await Promise.all(counts)) as Record<StartedStatus, number>,
        isPartial: false,
      }
    },
    readQueue: async () => await readQueue(meshView, workflow),
    find: async (query, limit) => ({ runs: await findRuns(meshView, { ...query, workflow }, limit), isPartial: false }),
    readTree: async (key, folds) => await readRunTree(meshView, workflow, key, folds),
    readValues: async (key, ids) => await readRunValues(meshView, workflow, key, ids),
  }
}
