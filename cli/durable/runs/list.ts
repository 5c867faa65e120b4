import { describeFailure } from '../../kit/command-error.ts'
import { readKey } from '../../kit/input/read-key.ts'
import type { Output } from '../../kit/output/output.ts'
import type { Column } from '../../kit/output/table.ts'
import { showMs, showTime, visible } from '../../kit/output/text.ts'
import type { QueueReport } from '../../../durable/admin/builtins.ts'
import { STARTED_STATUSES } from '../../../durable/kind/run-state.ts'
import { StoreFailed } from '../../../durable/store/store.ts'
import { countOpen, type WorkflowCounts } from '../../../durable/workflow/read/stored-workflows.ts'
import type { RunQuery, RunSummary } from '../messages.ts'
import { showKey } from '../show-stored.ts'
import { newestFirst } from './ask-runs.ts'
import type { RunsOptions } from './declare.ts'
import { printPauses } from './show-pauses.ts'
import { NAME_THE_STORE, type Sources, withSources } from './sources.ts'
import { askForUnserved, describeUnserved, SERVE_IT } from './unserved.ts'

/** How long `runs` waits for a replica to count the runs that no actor serves. @limit Internal */
const UNSERVED_MS = 10_000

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

interface Chosen {
  /** The workflows that have a replica, or are read from the store. */
  readonly readable: readonly string[]
  /** Those that no actor serves, as other replicas of their stores have counted them. */
  readonly reported: readonly WorkflowCounts[]
}

interface CountRow extends WorkflowCounts {
  readonly queue: QueueReport | undefined
}

const COUNT_COLUMNS: readonly Column<CountRow>[] = [
  { title: 'WORKFLOW', cell: ({ workflow }) => visible(workflow) },
  ...STARTED_STATUSES.map((status): Column<CountRow> => ({
    title: status.toUpperCase(),
    cell: ({ counts, isPartial }) => `${counts[status]}${isPartial ? '+' : ''}`,
    right: true,
  })),
  { title: 'OLDEST', cell: ({ queue }) => (queue === undefined ? '?' : showMs(queue.oldestQueuedMs)), right: true },
]

/** Counts the runs of each workflow, or lists the newest. Returns the exit code. */
export async function listRuns(workflow: string | undefined, options: RunsOptions['list']): Promise<number> {
  const { status, limit } = options
  const prefix = options.prefix && readKey(options.prefix, '--prefix')
  return await withSources(options, async (sources, output) => {
    const chosen = workflow === undefined ? await chooseAll(sources, options) : await chooseOne(sources, workflow)
    if (chosen.readable.length + chosen.reported.length === 0)
      return output.note(`no actor serves a workflow${sources.hasStore ? '' : `; ${NAME_THE_STORE}`}`)
    if ((workflow ?? status ?? prefix) === undefined) return await printCounts(sources, chosen, output)
    const found = await findAll(sources, chosen, { status, prefix }, limit + 1)
    const runs = newestFirst(found).slice(0, limit)
    if (output.json) for (const run of runs) await output.item(run)
    else if (runs.length > 0) await output.table(COLUMNS, runs)
    if (found.length === 0) output.note('no run matches')
    if (found.length > limit) output.note(`these are the newest ${limit}: raise --limit`)
    if (workflow !== undefined) printPauses(workflow, await (await sources.of(workflow)).readQueue(), output)
  })
}

async function chooseOne(sources: Sources, workflow: string): Promise<Chosen> {
  if (!(await sources.servedWorkflows()).includes(workflow)) await sources.requireStored(workflow)
  return { readable: [workflow], reported: [] }
}

/** While any workflow is served, the store is read only if `--store` asks for that. */
async function chooseAll(sources: Sources, { store }: RunsOptions['list']): Promise<Chosen> {
  const served = await sources.servedWorkflows()
  const readsStore = store !== undefined || (served.length === 0 && sources.hasStore)
  const readable = readsStore ? [...served, ...(await sources.storedWorkflows())] : served
  if (store !== undefined || sources.meshView === undefined) return { readable, reported: [] }
  const { found, gaps } = await askForUnserved(sources.meshView, UNSERVED_MS)
  for (const gap of gaps) sources.notes.add(gap)
  return { readable, reported: found.filter(({ workflow }) => !readable.includes(workflow)) }
}

async function findAll(
  sources: Sources,
  { readable, reported }: Chosen,
  query: Omit<RunQuery, 'workflow'>,
  limit: number,
): Promise<RunSummary[]> {
  const find = async (workflow: string): Promise<RunSummary[]> => {
    const { runs, isPartial } = await (await sources.of(workflow)).find(query, limit)
    if (isPartial)
      sources.notes.add(`'${visible(workflow)}' has too many runs to read without a replica, so some are left out`)
    return sources.isServed(workflow) ? runs : runs.map(markUnserved)
  }
  const lists: RunSummary[][] = []
  for (const workflow of readable) lists.push(await find(workflow))
  for (const one of reported) {
    sources.notes.add(`${describeUnserved(one)}: ${SERVE_IT}`)
    try {
      lists.push(await find(one.workflow))
    } catch (error) {
      if (!(error instanceof StoreFailed)) throw error
      sources.notes.add(`the runs of '${visible(one.workflow)}' are left out: ${describeFailure(error)}`)
    }
  }
  return lists.flat()
}

function markUnserved(run: RunSummary): RunSummary {
  return run.endedAt === null ? { ...run, note: ['no actor serves it', run.note].filter(Boolean).join(', ') } : run
}

async function printCounts(sources: Sources, { readable, reported }: Chosen, output: Output): Promise<void> {
  const rows: CountRow[] = []
  for (const workflow of readable) {
    const source = await sources.of(workflow)
    const [queue, counted] = await Promise.all([source.readQueue(), source.count()])
    rows.push({ workflow, ...counted, queue })
  }
  rows.push(...reported.map((one) => ({ ...one, queue: undefined })))
  if (output.json) {
    for (const { workflow, counts, queue, isPartial } of rows)
      await output.item({
        workflow,
        ...counts,
        ...queue,
        isServed: sources.isServed(workflow),
        ...(isPartial && { isPartial }),
      })
    return
  }
  await output.table(COUNT_COLUMNS, rows)
  for (const row of rows) {
    printPauses(row.workflow, row.queue, output)
    if (!sources.isServed(row.workflow) && countOpen(row.counts) > 0)
      output.note(`${describeUnserved(row)}: ${SERVE_IT}`)
  }
}
