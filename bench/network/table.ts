import type { Reading } from '../driver.ts'
import { cell } from '../runner/table.ts'
import { median, summarise, type Summary } from '../timing/statistics.ts'
import { CHILD_SHARE, type Column, COLUMNS, type LinkPlan, type NetworkRowPlan } from './plan.ts'

export interface NetworkRow {
  readonly id: string
  readonly name: string
  readonly unit: string
  readonly cells: Partial<Record<Column, Summary & { readonly samples: readonly number[] }>>
  /** The child's figure over each other column's: the median of the ratios of each round. */
  readonly ratios: Partial<Record<Column, number>>
  readonly targets: readonly { readonly target: string; readonly met: boolean }[]
}

const OTHERS = COLUMNS.filter((column) => column !== 'child')
const WIDTHS = [27, 7, ...COLUMNS.map(() => 13), ...OTHERS.map(() => 6)]

export function rowOf(link: LinkPlan, plan: NetworkRowPlan, readings: ReadonlyMap<Column, Reading[]>): NetworkRow {
  const { name, unit, work, metric, atLeast, atMost, overRivals } = plan
  const cells: NetworkRow['cells'] = {}
  for (const [column, rounds] of readings) {
    const samples = rounds.map((reading) => reading[metric]!)
    cells[column] = { ...summarise(samples), samples }
  }
  const { child } = cells
  const ratios: NetworkRow['ratios'] = {}
  const targets: { target: string; met: boolean }[] = []
  if (child !== undefined) {
    for (const column of OTHERS) {
      const other = cells[column]
      if (other !== undefined) ratios[column] = median(child.samples.map((sample, i) => sample / other.samples[i]!))
    }
    if (metric === 'rate') targets.push({ target: `/root >= ${CHILD_SHARE}`, met: ratios.root! >= CHILD_SHARE })
    if (atLeast !== undefined) targets.push({ target: `>= ${atLeast}`, met: child.median >= atLeast })
    for (const rival of ['grpc', 'hyper'] as const) {
      const ratio = ratios[rival]
      if (overRivals !== undefined && ratio !== undefined)
        targets.push({ target: `/${rival} >= ${overRivals}`, met: ratio >= overRivals })
    }
    if (atMost !== undefined) targets.push({ target: `<= ${atMost}`, met: child.median <= atMost })
  }
  return { id: `${link.id}-${work}-${metric}`, name, unit, cells, ratios, targets }
}

export function head({ title }: LinkPlan): string {
  return line([title, 'unit', ...COLUMNS, ...OTHERS.map((column) => `/${column}`), 'target'])
}

export function printed({ name, unit, cells, ratios, targets }: NetworkRow): string {
  return line([
    name,
    unit,
    ...COLUMNS.map((column) => cell(cells[column])),
    ...OTHERS.map((column) => ratios[column]?.toFixed(2) ?? ''),
    targets.map(({ target, met }) => `${target} ${met ? 'met' : 'NOT met'}`).join(', '),
  ])
}

function line(parts: readonly string[]): string {
  const padded = parts.map((part, i) => (i < 2 ? part.padEnd(WIDTHS[i]!) : part.padStart(WIDTHS[i] ?? 0)))
  return padded.join(' ').trimEnd()
}
