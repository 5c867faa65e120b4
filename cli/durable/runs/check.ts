import { CommandError, EXIT } from '../../kit/command-error.ts'
import type { Column } from '../../kit/output/table.ts'
import { visible } from '../../kit/output/text.ts'
import { findOpenRuns, type OpenRuns } from '../../../durable/workflow/read/stored-workflows.ts'
import type { CheckEvent } from '../../../durable/workflow/check/trial-process.ts'
import { chooseStore, withStore } from '../entities/with-store.ts'
import { checkProgram, findProgram, noProgram } from './check-program.ts'
import type { RunsOptions } from './declare.ts'

/** Default `--timeout` of `runs check`. @limit Option */
const RUN_CHECK_MS = 60_000
/** Different problems that `runs check` names for one workflow. It counts all. @limit Internal */
const MAX_NAMED_PROBLEMS = 5

/** One workflow, as `--json` prints it. */
interface CheckRow {
  readonly workflow: string
  /** `missing`: the program lacks it. `incomplete`: not all runs were read. */
  verdict: 'fits' | 'misfit' | 'missing' | 'incomplete'
  readonly open: number
  /** Open runs that are stuck already. One that would stay so is only a warning. */
  readonly stuck: number
  replayed: number
  misfits: number
  readonly problems: { readonly key: string; readonly problem: string }[]
  readonly warnings: { readonly key: string; readonly warning: string }[]
}

const COLUMNS: readonly Column<CheckRow>[] = [
  { title: 'WORKFLOW', cell: ({ workflow }) => visible(workflow) },
  ...(['open', 'stuck', 'replayed', 'misfits'] as const).map((field): Column<CheckRow> => ({
    title: field.toUpperCase(),
    cell: (row) => String(row[field]),
    right: true,
  })),
  { title: 'VERDICT', cell: ({ verdict }) => verdict },
]

/** Replays the store's open runs with the code of a program. Returns the exit code. */
export async function checkRuns(given: string, options: RunsOptions['check']): Promise<number> {
  const { except = [], timeout = RUN_CHECK_MS } = options
  const file = findProgram(given)
  return await withStore(options, async (store, output) => {
    const isWanted = (workflow: string): boolean => !except.includes(workflow)
    const open = await findOpenRuns(store, isWanted)
    const { url, from } = await chooseStore(options, false)
    const findings = new Findings(open)
    const request = { file, store: url, from, except, workflows: open.map(({ workflow }) => workflow) }
    await checkProgram(request, timeout, (event) => findings.take(event))
    if (!findings.isLoaded) throw timeOver(`${file} has not loaded within ${timeout} ms, so no run was checked`)
    if (findings.rows.length === 0 && except.length === 0)
      throw noProgram(`${file} has no workflow: give the module that declares or imports yours`)

    const rows = findings.rows.filter(({ workflow }) => isWanted(workflow))
    if (output.json) for (const row of rows) await output.item(row)
    else await output.table(COLUMNS, rows)
    for (const { workflow, warnings } of output.json ? [] : rows)
      for (const { key, warning } of warnings)
        output.note(visible(`warning: the run ${JSON.stringify(key)} of ${workflow} ${warning}`))
    requireFit(rows, timeout)
  })
}

/** Collects what the program's process reports. */
class Findings {
  isLoaded = false
  /** By workflow. */
  readonly #rows = new Map<string, CheckRow>()

  constructor(stored: readonly OpenRuns[]) {
    for (const { workflow, open, counts } of stored)
      this.#rows.set(workflow, { ...emptyRow(workflow), verdict: 'missing', open, stuck: counts.stuck })
  }

  get rows(): CheckRow[] {
    return [...this.#rows.keys()].toSorted().map((workflow) => this.#rows.get(workflow)!)
  }

  take(event: CheckEvent): void {
    if (event.type === 'loaded') this.#onLoaded(event.workflows)
    if (event.type === 'replayed') this.#onReplayed(event)
    if (event.type === 'checked') this.#onChecked(event)
  }

  #onLoaded(workflows: readonly string[]): void {
    this.isLoaded = true
    for (const workflow of workflows) {
      const row = this.#rows.get(workflow)
      if (row === undefined) this.#rows.set(workflow, emptyRow(workflow))
      else row.verdict = 'incomplete'
    }
  }

  #onReplayed({ workflow, key, problem, warning }: Extract<CheckEvent, { type: 'replayed' }>): void {
    const row = this.#rows.get(workflow)!
    row.replayed += 1
    const hasRoom = row.warnings.length < MAX_NAMED_PROBLEMS
    if (warning !== undefined && hasRoom && row.warnings.every((named) => named.warning !== warning))
      row.warnings.push({ key, warning })
    if (problem === undefined) return
    row.verdict = 'misfit'
    row.misfits += 1
    const isNew = row.problems.every((named) => named.problem !== problem)
    if (isNew && row.problems.length < MAX_NAMED_PROBLEMS) row.problems.push({ key, problem })
  }

  #onChecked({ workflow }: Extract<CheckEvent, { type: 'checked' }>): void {
    const row = this.#rows.get(workflow)!
    if (row.misfits === 0) row.verdict = 'fits'
  }
}

function emptyRow(workflow: string): CheckRow {
  return { workflow, verdict: 'incomplete', open: 0, stuck: 0, replayed: 0, misfits: 0, problems: [], warnings: [] }
}

/** @throws CommandError `RUNS_DO_NOT_FIT`, or `DEADLINE_EXCEEDED` if the check is incomplete */
function requireFit(rows: readonly CheckRow[], timeoutMs: number): void {
  const faults = rows.flatMap(describeFaults)
  if (faults.length > 0) throw new CommandError('RUNS_DO_NOT_FIT', EXIT.failed, faults.map(visible).join('\n'))
  const unfinished = rows.filter(({ verdict }) => verdict === 'incomplete').map(({ workflow }) => workflow)
  if (unfinished.length > 0)
    throw timeOver(`the check of ${unfinished.join(', ')} has not ended within ${timeoutMs} ms`)
}

function describeFaults({ workflow, verdict, problems }: CheckRow): string[] {
  if (verdict !== 'missing')
    return problems.map(
      ({ key, problem }) => `the run ${JSON.stringify(key)} of ${workflow} would be stuck, because ${problem}`,
    )
  const cure = `keep it under that name until they have ended. If another program serves it, or none should, add --except ${workflow}`
  return [`the program lacks the workflow ${workflow}, which has open runs: ${cure}`]
}

function timeOver(what: string): CommandError {
  return new CommandError(
    'DEADLINE_EXCEEDED',
    EXIT.timeOver,
    `${what}: raise --timeout, or look for code that waits outside a step`,
  )
}
