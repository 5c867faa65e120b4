// Draws a run's tree as text. It needs no terminal and no mesh.
import { type Column, drawTable } from '../../kit/output/table.ts'
import { showMs, showTime, visible } from '../../kit/output/text.ts'
import { nameOfRow, type TreeRow } from '../../../durable/workflow/format/tree-rows.ts'
import { showKey } from '../show-stored.ts'
import type { ValuedRow } from './tree-values.ts'

/** `branch` comes before the row's label, and `indent` before its values. */
type Line = ValuedRow & { readonly branch: string; readonly indent: string }

const COLUMNS: readonly Column<Line>[] = [
  { title: 'RUN', cell: (line) => line.branch + labelOf(line) },
  { title: 'STATUS', cell: ({ status = '' }) => status },
  { title: 'BEGAN', cell: ({ at }) => (at === undefined ? '' : showTime(at)) },
  { title: 'TIME', cell: ({ ms }) => (ms === undefined ? '' : showMs(Math.max(1, ms))), right: true },
  { title: 'NOTE', cell: noteOf },
]

/** No line is cut to the terminal, because its end is the error. */
export function treeLines(rows: readonly ValuedRow[]): string[] {
  const lines = withBranches(rows)
  const [titles, ...drawn] = drawTable(COLUMNS, lines)
  return [titles!, ...lines.flatMap((line, at) => [drawn[at]!, ...valueLines(line)])]
}

function valueLines({ values = [], whyNoValues, indent }: Line): string[] {
  if (whyNoValues !== undefined) return [`${indent}no values: ${whyNoValues}`]
  const texts = values.map(({ label, text, isCut }) => `${label}${isCut ? ' (cut)' : ''}: ${text}`)
  return texts.flatMap((text) => text.split('\n')).map((line) => indent + visible(line))
}

/** Adds the tree's connecting lines, from the last row up, because they depend on the rows below. */
function withBranches(rows: readonly ValuedRow[]): Line[] {
  const hasLater: boolean[] = []
  const trunks = (length: number): string =>
    Array.from({ length }, (_, at) => (hasLater[at + 1] === true ? '│  ' : '   ')).join('')
  const lines = rows.toReversed().map((row) => {
    const branch = row.depth === 0 ? '' : trunks(row.depth - 1) + (hasLater[row.depth] === true ? '├─ ' : '└─ ')
    const indent = trunks(row.depth + 1)
    hasLater.length = row.depth
    hasLater[row.depth] = true
    return { ...row, branch, indent }
  })
  return lines.toReversed()
}

function labelOf(row: TreeRow): string {
  const { type, name, workflow = '' } = row
  if (type === 'omitted') return `… ${visible(name)}`
  return type === 'run' ? `${visible(workflow)} ${showKey(name)}` : `${type} ${visible(nameOfRow(row))}`
}

function noteOf({
  depth,
  key,
  status,
  isFolded,
  isCancelling,
  attempt,
  until,
  error,
  shown,
  traceId,
}: TreeRow): string {
  const notes = [
    isFolded === true && 'folded',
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
