// Finds the open runs of workflows that no actor serves, for `runs`, `doctor` and the dashboard.
import type { MeshView } from '../../kit/mesh/mesh-view.ts'
import { showCount, showRef, visible } from '../../kit/output/text.ts'
import * as shape from '../../../node/input/shapes.ts'
import { currentScope, untilCancelled } from '../../../node/scopes/cancel-scope.ts'
import { askAll, unanswered } from '../../../nursery/inspect/ask-all.ts'
import { ask } from '../../../rpc/functions/define-builtin.ts'
import { RUN_UNSERVED } from '../../../durable/admin/builtins.ts'
import type { BulkStore } from '../../../durable/store/format.ts'
import { StoredRuns } from '../../../durable/workflow/read/stored-runs.ts'
import {
  countIfOpen,
  countOpen,
  findStoredWorkflows,
  type WorkflowCounts,
} from '../../../durable/workflow/read/stored-workflows.ts'
import { hasChosenStore, openChosenStore } from '../entities/with-store.ts'
import { type EntityReplica, entityReplicas } from '../store-faults.ts'

export const SERVE_IT =
  "start an actor that has the workflow in its modules, or remove the runs with 'greenroom entities erase'"

/** Bounds the list in a replica's answer. No store has this many workflows. */
const MAX_WORKFLOWS = 10_000
const { count } = shape
const UNSERVED = shape.list(
  shape.object({
    workflow: shape.string,
    counts: shape.object({
      queued: count,
      running: count,
      waiting: count,
      stuck: count,
      done: count,
      failed: count,
      cancelled: count,
    }),
    isPartial: shape.boolean,
  }),
  MAX_WORKFLOWS,
)

interface Unserved {
  readonly found: readonly WorkflowCounts[]
  /** An escaped line for each asked replica that gave no list, with the reason. */
  readonly gaps: readonly string[]
}

/** Asks the youngest replica of each store and set of kinds. Only a replica's own code names the children that were never served. */
export async function askForUnserved(meshView: MeshView, timeoutMs: number): Promise<Unserved> {
  const working = entityReplicas(meshView.members()).filter(
    (one) => one.storeGroup !== undefined && one.status === 'up',
  )
  const asked = new Map(working.map((replica) => [[replica.storeGroup, ...replica.kinds].join(), replica]))
  const read = async (replica: EntityReplica): Promise<WorkflowCounts[]> =>
    shape.read(
      UNSERVED,
      await ask(meshView.portal(replica), RUN_UNSERVED),
      (why) => new Error(`its answer is malformed: ${why}`),
    )
  const answers = await askAll([...asked.values()], read, timeoutMs)
  const found = new Map(answers.flatMap(({ value = [] }) => value).map((one) => [one.workflow, one]))
  const gaps = unanswered(answers).map(
    ({ actor, silent }) => `${showRef(actor)} has not looked for runs that no actor serves: ${silent}`,
  )
  return { found: [...found.values()], gaps }
}

/** For a mesh without replicas. Reads `GREENROOM_STORE`, or else the mesh's file if this machine has one. @throws StoreFailed */
export async function countStoredRuns(mesh: string): Promise<WorkflowCounts[]> {
  const read = async (): Promise<WorkflowCounts[]> => {
    await using store = await openChosenStore({ mesh })
    return await countIfOpen(store, await findWorkflowsIn(store))
  }
  return hasChosenStore({ mesh }) ? await untilCancelled(currentScope(), read()) : []
}

/** Returns all workflows of a store, also those that have nothing but starts from an entity or a parent. @throws StoreFailed */
export async function findWorkflowsIn(store: BulkStore): Promise<string[]> {
  const workflows = new Set(await findStoredWorkflows(store))
  for (const { kind, entities } of await store.kinds())
    if (entities === 0 && (await new StoredRuns(store, kind).starts()).size > 0) workflows.add(kind)
  return [...workflows].toSorted()
}

export function describeUnserved({ workflow, counts, isPartial }: WorkflowCounts): string {
  return `no actor serves '${visible(workflow)}', which has ${isPartial ? 'at least ' : ''}${showCount(countOpen(counts), 'open run')}`
}
