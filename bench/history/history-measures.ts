import type { Measure, RowPlan } from '../runner/measure.ts'

const OURS = { ours: 'history', base: 'none' } as const
const RATE = { ...OURS, unit: '×', metric: 'over', targets: [{ of: 'value', atLeast: 0.97 }] } as const

export const HISTORY_MEASURES: readonly Measure[] = [
  measure('calls', [{ ...RATE, id: 'history-calls', name: 'calls with history, over the rate without' }]),
  measure('spawn', [{ ...RATE, id: 'history-spawn', name: 'spawns with history, over the rate without' }]),
  measure('query', [
    { ...OURS, id: 'history-query', name: 'query of a full history, 64 MiB', unit: 'ms', metric: 'ms' },
    {
      ...RATE,
      id: 'history-query-over',
      name: '  over reading and parsing its files',
      targets: [{ of: 'value', atMost: 2 }],
    },
    { ...OURS, id: 'history-query-memory', name: '  most live memory of the process', unit: 'MB', metric: 'mb' },
  ]),
]

function measure(what: 'calls' | 'spawn' | 'query', rows: readonly RowPlan[]): Measure {
  return {
    id: `history-${what}`,
    pairs: ['history'],
    whyNot: () => (what === 'query' || process.platform === 'linux' ? undefined : 'it needs Linux, for taskset'),
    command: () => ({ type: 'history', what }),
    rows,
  }
}
