import type { Measure } from '../runner/measure.ts'

const common = { ours: 'grants', base: 'none' } as const

export const GRANT_MEASURES: readonly Measure[] = [
  {
    id: 'grants-call',
    pairs: ['grants'],
    command: (windowMs) => ({ type: 'calls', inFlight: 64, windowMs }),
    rows: [
      { ...common, id: 'grants-call', name: 'granted calls, 64 in flight', unit: 'calls/s', metric: 'rate' },
      {
        ...common,
        id: 'grants-call-times',
        name: '  over calls to an open root',
        unit: '×',
        metric: 'times',
        targets: [{ of: 'value', atLeast: 0.95 }],
      },
    ],
  },
]
