import type { Measure, RowPlan, Target } from '../runner/measure.ts'

const TRANSPORTS = [
  ['tcp', 'TCP'],
  ['ws', 'WebSocket'],
  ['sp', 'nanomsg'],
] as const

export const TRANSPORT_MEASURES: readonly Measure[] = [
  measure('transport-64', '64 in flight', 'calls/s', (windowMs) => ({ type: 'calls', inFlight: 64, windowMs }), [
    { of: 'ratio', atLeast: 0.4 },
  ]),
  measure('transport-bulk', 'bulk', 'MB/s', (windowMs) => ({ type: 'pull', kind: 'pieces', windowMs }), []),
]

function measure(
  id: string,
  load: string,
  unit: string,
  command: Measure['command'],
  targets: readonly Target[],
): Measure {
  const common = { unit, metric: 'rate', base: 'none' } as const
  const rows = TRANSPORTS.flatMap(([key, name]): RowPlan[] => [
    {
      ...common,
      id: `${id}-${key}`,
      ours: `roots-${key}`,
      ...(key === 'tcp'
        ? { name: `roots on TCP, ${load}` }
        : { name: `roots on ${name}, ${load} (ratio to TCP)`, base: 'roots-tcp', targets }),
    },
    { ...common, id: `${id}-${key}-bare`, ours: `bare-${key}`, name: `  bare ${name}, ${load}` },
  ])
  return { id, pairs: rows.map(({ ours }) => ours!), command, rows }
}
