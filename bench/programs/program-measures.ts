import { whyNoNetwork } from '../../test/hosts/support/network.ts'
import type { Measure, RowPlan } from '../runner/measure.ts'

export const PROGRAM_MEASURES: readonly Measure[] = [
  measure('start', [
    row('start', 'CPU of all programs for the 20th start', 'ms', 'late'),
    row('start-early', '  for the 5th', 'ms', 'early'),
    row('start-over', '  over that', '×', 'over', 3),
  ]),
  idle('idle', 'CPU of an idle root, 16 on one machine'),
  { ...idle('apart', 'the same, as on separate hosts'), whyNot: whyNoNetwork },
]

function idle(what: 'idle' | 'apart', name: string): Measure {
  return measure(what, [
    row(what, name, '%', 'ours'),
    row(`${what}-released`, '  with 0.2.0', '%', 'released'),
    row(`${what}-over`, '  over that', '×', 'over', 0.5),
  ])
}

function measure(what: 'start' | 'idle' | 'apart', rows: readonly RowPlan[]): Measure {
  const command: Measure['command'] = (windowMs) => ({ type: 'programs', what, windowMs })
  return { id: `programs-${what}`, pairs: ['programs'], command, rows }
}

function row(id: string, name: string, unit: string, metric: string, atMost?: number): RowPlan {
  const targets = atMost === undefined ? [] : [{ of: 'value', atMost } as const]
  return { id: `programs-${id}`, name, unit, metric, ours: 'programs', base: 'none', targets }
}
