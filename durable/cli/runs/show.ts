import { CommandError, EXIT } from '../../../cli/kit/command-error.ts'
import { readKey } from '../../../cli/kit/input/read-key.ts'
import { withMesh } from '../../../cli/kit/mesh/with-mesh.ts'
import { type Column, drawTable } from '../../../cli/kit/output/table.ts'
import { showMs, showTime, visible } from '../../../cli/kit/output/text.ts'
import type { TreeRow } from '../../workflow/tree-rows.ts'
import { showKey } from '../show-stored.ts'
import { readRunTree, requireWorkflow } from './ask-runs.ts'
import type { RunsOptions } from './declare.ts'

type Line = TreeRow & { readonly branch: string }

const COLUMNS: readonly Column<Line>[] = [
  { title: 'RUN', cell: (line) => line.branch + labelOf(line) },
  { title: 'STATUS', cell: ({ status = '' }) => status },
  { title: 'BEGAN', cell: ({ at }) => (at === undefined ? '' : showTime(at)) },
  { title: 'TIME', cell: ({ ms }) => (ms === undefined ? '' : showMs(Math.max(1, ms))), right: true },
  { title: 'NOTE', cell: noteOf },
]

/** Prints a run as a tree. Returns the exit code. */
export async function showRun(workflow: string, given: string, options: RunsOptions['show']): Promise<number> {
  const key = readKey(given, 'the key')
  return await withMesh(options, async (meshView, output) => {
    await requireWorkflow(meshView, workflow)
    const rows = await readRunTree(meshView, workflow, key)
    if (rows[0]!.status === 'new') {
      const why = `${visible(workflow)} has no run ${showKey(key)}: 'greenroom runs ${visible(workflow)}' lists the keys`
      throw new CommandError('NO_SUCH_RUN', EXIT.noActor, why)
    }
    if (output.json) return await output.document(rows)
    // No line is cut to the terminal, because its end is the error.
    for (const line of drawTable(COLUMNS, withBranches(rows))) await output.line(line)
  })
}

/** It goes upwards, because a line's branches depend on the rows below it. */
function withBranches(rows: readonly TreeRow[]): Line[] {
  const hasLater: boolean[] = []
  const lines = rows.toReversed().map((row) => {
    const trunks = Array.from({ length: Math.max(0, row.depth - 1) }, (_, at) =>
      hasLater[at + 1] === true ? '│  ' : '   ',
    )
    const branch = row.depth === 0 ? '' : trunks.join('') + (hasLater[row.depth] === true ? '├─ ' : '└─ ')
    hasLater.length = row.depth
    hasLater[row.depth] = true
    return { ...row, branch }
  })
  return lines.toReversed()
}

function labelOf({ type, name, workflow = '' }: TreeRow): string {
  if (type === 'omitted') return `… ${visible(name)}`
  return type === 'run' ? `${visible(workflow)} ${showKey(name)}` : `${type} ${visible(name)}`
}

function noteOf({ depth, key, status, isCancelling, attempt, until, error, shown, traceId }: TreeRow): string {
  const notes = [
    isCancelling === true && 'cancelling',
    attempt !== undefined && `attempt ${attempt}`,
    until !== undefined && `until ${showTime(until)}`,
    depth > 0 && key !== undefined && status !== 'done' && `key ${showKey(key)}`,
    traceId !== undefined && `trace ${visible(traceId)}`,
    shown !== undefined && `shows ${visible(shown)}`,
    error !== undefined && visible(error),
  ]
  return notes.filter(Boolean).join(', ')
}
