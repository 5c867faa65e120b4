import { CommandError, describeFailure } from '../../kit/command-error.ts'
import { visible } from '../../kit/output/text.ts'
import { mapConcurrently } from '../../../node/async/map-concurrently.ts'
import { StoreFailed } from '../../../durable/store/store.ts'
import { runsOfRows, type RunValue, type TreeRow } from '../../../durable/workflow/format/tree-rows.ts'
import { missingRight, whyUnanswered } from '../ask-replica.ts'
import type { Sources } from './sources.ts'

const RUNS_AT_ONCE = 8
const FROM_STORE = "values from the store can show a deployment's variables, which only its replicas know and hide"

export interface ValuedRow extends TreeRow {
  readonly values?: readonly Omit<RunValue, 'id'>[]
  /** Set for a child whose values cannot be read. It is escaped. */
  readonly whyNoValues?: string
}

/**
 * Adds the values to a tree. Each run is asked for by itself, under the rights of its own workflow.
 *
 * @throws if those of the topmost run cannot be read
 */
export async function withValues(sources: Sources, rows: readonly TreeRow[]): Promise<ValuedRow[]> {
  const runs = runsOfRows(rows)
  const rowsByRun = Map.groupBy(rows, (_, at) => runs[at]!)
  const valued = new Map<TreeRow, ValuedRow>()

  async function addWorkflow(workflow: string, ofWorkflow: readonly TreeRow[]): Promise<void> {
    const source = await sources.of(workflow)
    if (!sources.isServed(workflow)) sources.notes.add(FROM_STORE)
    await mapConcurrently(ofWorkflow, RUNS_AT_ONCE, async (run) => {
      const own = rowsByRun.get(run)!
      const values = await source.readValues(
        run.key!,
        own.flatMap(({ id }) => id ?? []),
      )
      for (const row of own) valued.set(row, withOwnValues(row, values))
    })
  }

  const started = [...rowsByRun.keys()].filter(({ at }) => at !== undefined)
  for (const [workflow, ofWorkflow] of Map.groupBy(started, (run) => run.workflow!)) {
    try {
      await addWorkflow(workflow, ofWorkflow)
    } catch (error) {
      if (workflow === rows[0]!.workflow || !isRefusal(error)) throw error
      const why =
        error instanceof StoreFailed
          ? `no actor serves '${visible(workflow)}', and ${describeFailure(error)}`
          : whyUnanswered(error)
      for (const run of ofWorkflow) valued.set(run, { ...run, whyNoValues: why })
    }
  }
  return rows.map((row) => valued.get(row) ?? row)
}

function withOwnValues(row: TreeRow, all: readonly RunValue[]): ValuedRow {
  const values = all.filter(({ id }) => id === row.id).map(({ label, text, isCut }) => ({ label, text, isCut }))
  return values.length === 0 ? row : { ...row, values }
}

/** Whether a right is missing, or there is neither a replica nor a store. */
function isRefusal(error: unknown): boolean {
  return missingRight(error) !== undefined || error instanceof CommandError || error instanceof StoreFailed
}
