// Prints the figures of each column, this build's over those of the last release, and the targets.
import type { EventCost } from '../../test/hosts/support/counted/cost.ts'

export const COLUMNS = ['this', 'last', 'serf'] as const
export type Column = (typeof COLUMNS)[number]

/** An upper bound for this build: on its figure, or on the ratio of that to the last release's. */
export type Target = { readonly value: number } | { readonly ratio: number }

/** A cost may not grow from one release to the next. The margin is for noise. */
export const NO_WORSE: Target = { ratio: 1.1 }

export interface Row<T = EventCost> {
  readonly name: string
  read(result: T): number
  readonly target?: Target | undefined
}

export function printHead(): void {
  printLine('', [...COLUMNS, 'ratio'], 'target')
}

export function printRows<T>(title: string, rows: readonly Row<T>[], results: ReadonlyMap<Column, T>): void {
  console.log(title)
  for (const row of rows) {
    const figures = COLUMNS.map((column) => (results.has(column) ? row.read(results.get(column)!) : Number.NaN))
    const [value = Number.NaN, released = Number.NaN] = figures
    const ratio = value / released
    printLine(`  ${row.name}`, [...figures, ratio].map(format), verdict(row.target, value, released))
  }
}

function verdict(target: Target | undefined, value: number, released: number): string {
  if (target === undefined) return ''
  const [text, bound] =
    'ratio' in target ? [`ratio <= ${target.ratio}`, target.ratio * released] : [`<= ${target.value}`, target.value]
  if (Number.isNaN(value + bound)) return text
  return `${text} ${value <= bound ? 'met' : 'NOT met'}`
}

function format(figure: number): string {
  if (!Number.isFinite(figure)) return ''
  const size = Math.abs(figure)
  return figure.toLocaleString('en', { maximumFractionDigits: size >= 100 ? 0 : size >= 10 ? 1 : 2 })
}

function printLine(name: string, cells: readonly string[], target: string): void {
  console.log(`${name.padEnd(36)}${cells.map((cell) => cell.padStart(10)).join('')}  ${target}`.trimEnd())
}
