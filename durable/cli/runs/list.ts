import { readKey } from '../../../cli/kit/input/read-key.ts'
import type { MeshView } from '../../../cli/kit/mesh/mesh-view.ts'
import { withMesh } from '../../../cli/kit/mesh/with-mesh.ts'
import type { Output } from '../../../cli/kit/output/output.ts'
import type { Column } from '../../../cli/kit/output/table.ts'
import { showMs, showTime, visible } from '../../../cli/kit/output/text.ts'
import type { QueueReport } from '../../admin/builtins.ts'
import { STARTED_STATUSES } from '../../kind/run-state.ts'
import type { RunSummary } from '../messages.ts'
import { showKey } from '../show-stored.ts'
import { countRuns, findRuns, newestFirst, noSuchWorkflow, readQueue, servedWorkflows } from './ask-runs.ts'
import type { RunsOptions } from './declare.ts'
import { notePauses } from './show-pauses.ts'

const COLUMNS: readonly Column<RunSummary>[] = [
  { title: 'WORKFLOW', cell: ({ workflow }) => visible(workflow) },
  { title: 'KEY', cell: ({ key }) => showKey(key) },
  { title: 'STATUS', cell: ({ status }) => status },
  { title: 'STARTED', cell: ({ startedAt }) => showTime(startedAt) },
  {
    title: 'TIME',
    cell: ({ startedAt, endedAt }) => showMs(Math.max(1, (endedAt ?? Date.now()) - startedAt)),
    right: true,
  },
  { title: 'NOTE', cell: ({ note }) => visible(note) },
]

interface CountRow {
  readonly workflow: string
  /** By status. */
  readonly counts: Readonly<Record<string, number>>
  readonly queue: QueueReport | undefined
}

const COUNT_COLUMNS: readonly Column<CountRow>[] = [
  { title: 'WORKFLOW', cell: ({ workflow }) => visible(workflow) },
  ...STARTED_STATUSES.map((status): Column<CountRow> => ({
    title: status.toUpperCase(),
    cell: ({ counts }) => String(counts[status]),
    right: true,
  })),
  { title: 'OLDEST', cell: ({ queue }) => (queue === undefined ? '?' : showMs(queue.oldestQueuedMs)), right: true },
]

/** Counts the runs of each workflow, or lists the newest. Returns the exit code. */
export async function listRuns(workflow: string | undefined, options: RunsOptions['list']): Promise<number> {
  const { status, limit } = options
  const prefix = options.prefix && readKey(options.prefix, '--prefix')
  return await withMesh(options, async (meshView, output) => {
    const workflows = await chooseWorkflows(meshView, workflow)
    if (workflows.length === 0) return output.note('no actor serves a workflow')
    if ((workflow ?? status ?? prefix) === undefined) return await printCounts(meshView, workflows, output)
    const found: RunSummary[] = []
    for (const one of workflows) found.push(...(await findRuns(meshView, { workflow: one, status, prefix }, limit + 1)))
    const runs = newestFirst(found).slice(0, limit)
    if (output.json) for (const run of runs) await output.item(run)
    else if (runs.length > 0) await output.table(COLUMNS, runs)
    if (found.length === 0) output.note('no run matches')
    if (found.length > limit) output.note(`these are the newest ${limit}: raise --limit`)
    if (workflow !== undefined) notePauses(workflow, await readQueue(meshView, workflow), output)
  })
}

async function chooseWorkflows(meshView: MeshView, given: string | undefined): Promise<string[]> {
  const served = await servedWorkflows(meshView)
  if (given === undefined) return served
  if (served.includes(given)) return [given]
  throw noSuchWorkflow(given, served)
}

async function printCounts(meshView: MeshView, workflows: readonly string[], output: Output): Promise<void> {
  const rows: CountRow[] = []
  for (const workflow of workflows) {
    const [queue, ...counts] = await Promise.all([
      readQueue(meshView, workflow),
      ...STARTED_STATUSES.map(async (status) => [status, await countRuns(meshView, workflow, status)] as const),
    ])
    rows.push({ workflow, counts: Object.fromEntries(counts), queue })
  }
  if (output.json) for (const { workflow, counts, queue } of rows) await output.item({ workflow, ...counts, ...queue })
  else await output.table(COUNT_COLUMNS, rows)
  for (const { workflow, queue } of rows) notePauses(workflow, queue, output)
}
