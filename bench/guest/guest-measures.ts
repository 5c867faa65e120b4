import type { Measure } from '../runner/measure.ts'

export const GUEST_MEASURES: readonly Measure[] = [1, 64].map((inFlight) => {
  const id = `guest-${inFlight}`
  const common = { ours: 'guest', base: 'none' } as const
  return {
    id,
    pairs: ['guest'],
    command: (windowMs) => ({ type: 'calls', inFlight, windowMs }),
    rows: [
      { ...common, id, name: `guest's calls, ${inFlight} in flight`, unit: 'calls/s', metric: 'rate' },
      {
        ...common,
        id: `${id}-times`,
        name: `  over a member's, ${inFlight} in flight`,
        unit: '×',
        metric: 'times',
        targets: [{ of: 'value', atLeast: 0.4 }],
      },
    ],
  }
})
