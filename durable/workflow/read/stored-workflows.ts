// Finds the workflows of a store without their code, so also those that no actor serves.
import { currentScope } from '../../../node/scopes/cancel-scope.ts'
import { readLayouts } from '../../fields/declaration.ts'
import { OPEN_STATUSES } from '../../kind/run-state.ts'
import { splitPath } from '../../store/format.ts'
import { RUN_INDEXES } from '../../store/index-use.ts'
import type { Store } from '../../store/store.ts'
import { prefixRange } from '../../store/text-order.ts'
import { isRunRow } from '../format/run.ts'
import { type RunCounts, type StartedStatus, StoredRuns } from './stored-runs.ts'
import { workflowsWithRequests } from './stored-start.ts'

/** The open runs of one workflow. */
export interface OpenRuns extends RunCounts<(typeof OPEN_STATUSES)[number]> {
  readonly workflow: string
  /** The sum of `counts`. */
  readonly open: number
}

export interface WorkflowCounts extends RunCounts<StartedStatus> {
  readonly workflow: string
}

/**
 * Returns the workflows that have open runs, sorted. A stored start counts as a queued run.
 *
 * @param isWanted chooses the workflows whose runs are counted
 * @throws StoreFailed
 */
export async function findOpenRuns(store: Store, isWanted: (workflow: string) => boolean): Promise<OpenRuns[]> {
  const found: OpenRuns[] = []
  for (const workflow of (await findStoredWorkflows(store)).filter(isWanted)) {
    const counted = await new StoredRuns(store, workflow).count(OPEN_STATUSES)
    const open = countOpen(counted.counts)
    if (open > 0) found.push({ workflow, open, ...counted })
  }
  return found
}

/** Counts all runs of those workflows that have an open one. @throws StoreFailed */
export async function countIfOpen(store: Store, workflows: Iterable<string>): Promise<WorkflowCounts[]> {
  const found: WorkflowCounts[] = []
  for (const workflow of workflows) {
    const runs = new StoredRuns(store, workflow)
    const open = await runs.count(OPEN_STATUSES)
    if (countOpen(open.counts) === 0) continue
    const { counts, isPartial } = await runs.count(['done', 'failed', 'cancelled'])
    found.push({ workflow, counts: { ...open.counts, ...counts }, isPartial })
  }
  return found
}

export function countOpen(counts: OpenRuns['counts']): number {
  return OPEN_STATUSES.reduce((sum, status) => sum + counts[status], 0)
}

/** Returns the workflows that have a row or a request, or were ever served, sorted. It reads at most one page of each kind. @throws StoreFailed */
export async function findStoredWorkflows(store: Store): Promise<string[]> {
  const workflows = new Set(await workflowsWithRequests(store))
  for (const { kind, indexes } of await readLayouts(store))
    if (RUN_INDEXES.every((index, at) => index.join() === indexes[at]?.join())) workflows.add(kind)
  for (let rows = await store.list(''); rows.length > 0;) {
    await currentScope().checkpoint()
    for (const [kind, own] of Map.groupBy(rows, ({ path }) => splitPath(path).kind))
      if (own.some(({ state }) => isRunRow(state))) workflows.add(kind)
    const lastKind = splitPath(rows.at(-1)!.path).kind
    rows = await store.list('', prefixRange(`${lastKind}/`).to)
  }
  return [...workflows].toSorted()
}
