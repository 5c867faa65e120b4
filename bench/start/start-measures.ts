import type { Measure, RowPlan } from '../runner/measure.ts'

export const START_MEASURES: readonly Measure[] = [
  {
    id: 'start',
    pairs: ['start'],
    command: () => ({ type: 'start' }),
    rows: [
      row('child', "CPU for a child's start, untouched install", 'ms', 'child'),
      row('updated', '  with other versions, over that', '×', 'updated', 1.25),
      row('updated-memory', '  its memory, over that', '×', 'memory', 1.15),
      row('program', "  a program's import and run(), over a child", '×', 'program', 2),
    ],
  },
]

function row(id: string, name: string, unit: string, metric: string, atMost?: number): RowPlan {
  const targets = atMost === undefined ? [] : [{ of: 'value', atMost } as const]
  return { id: `start-${id}`, name, unit, metric, ours: 'start', base: 'none', targets }
}
