import { widthOf } from '../output/text.ts'
import { cell, type Line, type Span, span, textOf } from './line.ts'

export interface Size {
  readonly columns: number
  readonly rows: number
}

/** A column with a fixed width, so that the layout stays still as values change. */
export interface GridColumn<T> {
  readonly title: string
  readonly width: number
  readonly cell: (row: T) => Span | string
  readonly right?: boolean
  /** Takes the remaining width. One column per grid has this. */
  readonly wide?: boolean
  /** Columns with the highest rank are dropped first in a narrow window. */
  readonly rank: number
}

export interface GridRow<T> {
  readonly key: string
  readonly value: T
}

/** A right-aligned column. */
export function numeric<T>(
  title: string,
  layout: { width: number; rank: number },
  show: GridColumn<T>['cell'],
): GridColumn<T> {
  return { title, ...layout, right: true, cell: show }
}

const GAP = 1
/** Width of the selection marker. */
const MARK = 2

/** The columns that fit, in their order, with the width that each of them gets. */
function fitColumns<T>(columns: readonly GridColumn<T>[], width: number): [GridColumn<T>, number][] {
  const kept = new Set<GridColumn<T>>()
  let left = width - MARK
  for (const column of columns.toSorted((a, b) => a.rank - b.rank)) {
    const needed = column.width + (kept.size === 0 ? 0 : GAP)
    if (needed > left && kept.size > 0) break
    kept.add(column)
    left -= needed
  }
  return columns
    .filter((column) => kept.has(column))
    .map((column) => [column, Math.max(1, column.width + (column.wide === true ? left : 0))])
}

/**
 * Draws a table, scrolled to show the selected row.
 *
 * @param empty the text to show when there are no rows
 */
export function drawGrid<T>(
  columns: readonly GridColumn<T>[],
  rows: readonly GridRow<T>[],
  size: Size,
  chosen: string | undefined,
  empty: string,
): Line[] {
  if (size.rows <= 0) return []
  const fitting = fitColumns(columns, size.columns)
  const title = fitting.map(([column, width]) => cell(column.title, width, column.right)).join(' ')
  const head: Line = [span(cell(`  ${title}`, size.columns), 'dim')]
  if (rows.length === 0) return [head, [span(cell(`  ${empty}`, size.columns), 'dim')]].slice(0, size.rows)
  return [
    head,
    ...rowsThatShow(rows, size.rows, chosen).map((row) =>
      drawRow(fitting, row.value, row.key === chosen, size.columns),
    ),
  ]
}

/** The visible rows. `height` includes the header. */
export function rowsThatShow<T extends { readonly key: string }>(
  rows: readonly T[],
  height: number,
  chosen: string | undefined,
): readonly T[] {
  const at = rows.findIndex(({ key }) => key === chosen)
  // Centre the selected row where possible.
  const from = Math.max(0, Math.min(at - Math.floor((height - 1) / 2), rows.length - (height - 1)))
  return rows.slice(from, from + Math.max(0, height - 1))
}

function drawRow<T>(
  columns: readonly (readonly [GridColumn<T>, number])[],
  row: T,
  chosen: boolean,
  width: number,
): Line {
  const spans = columns.flatMap(([column, columnWidth], i): Span[] => {
    const said = column.cell(row)
    const { text, tone = 'plain' } = typeof said === 'string' ? span(said) : said
    return [...(i === 0 ? [] : [span(' ')]), span(cell(text, columnWidth, column.right), tone)]
  })
  const line: Line = [span(chosen ? '> ' : '  '), ...spans]
  if (!chosen) return line
  const text = textOf(line)
  return [span(text + ' '.repeat(Math.max(0, width - widthOf(text))), 'chosen')]
}
