// A replica without workflows serves this built-in too, so the file is apart from the code that runs workflows.
import { groupOfKind } from '../../discovery/records/overflow.ts'
import { currentScope, untilCancelled } from '../../node/scopes/cancel-scope.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { kinds } from '../kind/kind.ts'
import { SCHEMA } from '../store/migrations.ts'
import { countIfOpen, findStoredWorkflows, type WorkflowCounts } from '../workflow/read/stored-workflows.ts'
import { replicaState } from './replica-state.ts'

/** Counts the runs of each workflow that has open ones in this actor's store, and no replica. @throws StoreFailed */
export async function serveUnserved(runtime: ActorRuntime): Promise<WorkflowCounts[]> {
  const replica = replicaState.of(runtime)
  if (replica === undefined) return []
  // The schema leads to the starts of applications' transactions.
  const store = { ...replica.store, [SCHEMA]: replica.schema }
  const stored = await untilCancelled(currentScope(), findStoredWorkflows(store))
  // A child's workflow that was never served has no row, but its parent's code has declared it.
  const declared = [...kinds.values()].flatMap(({ name, workflow }) => (workflow === undefined ? [] : name))
  const isUnserved = (name: string): boolean => runtime.discovery.directory.members(groupOfKind(name)).length === 0
  const unserved = new Set([...stored, ...declared].filter(isUnserved))
  return await untilCancelled(currentScope(), countIfOpen(store, unserved))
}
