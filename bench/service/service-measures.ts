import type { Command } from '../driver.ts'
import type { Measure } from '../runner/measure.ts'

type Group = Extract<Command, { type: 'service' }>['group']

export const SERVICE_MEASURES: readonly Measure[] = [
  measure('service-1', 'service of 3, 1 in flight', 'three', 1, '  over portals in turn, 1 in flight', 0.9),
  measure('service-64', 'service of 3, 64 in flight', 'three', 64, '  over portals in turn, 64 in flight', 0.9),
  measure('service-single', 'service of 1, 64 in flight', 'one', 64, '  over its one portal', 0.9),
  measure('service-slow', 'service of 3, one ten times slower', 'uneven', 16, '  over round robin', 2),
]

function measure(
  id: string,
  name: string,
  group: Group,
  inFlight: number,
  ratioName: string,
  atLeast: number,
): Measure {
  const common = { ours: 'service', base: 'none' } as const
  return {
    id,
    pairs: ['service'],
    command: (windowMs) => ({ type: 'service', group, inFlight, windowMs }),
    rows: [
      { ...common, id, name, unit: 'calls/s', metric: 'rate' },
      {
        ...common,
        id: `${id}-times`,
        name: ratioName,
        unit: '×',
        metric: 'times',
        targets: [{ of: 'value', atLeast }],
      },
    ],
  }
}
