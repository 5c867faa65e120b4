import type { Measure, RowPlan, Target } from '../runner/measure.ts'

const TRANSPORTS = [
  ['tcp', 'TCP'],
  ['ws', 'WebSocket'],
  ['sp', 'nanomsg'],
] as const

const BULK_TARGETS: readonly Target[] = [{ of: 'ratio', atLeast: 0.5 }]
const BULK = measure(
  'transport-bulk',
  'bulk',
  'MB/s',
  (windowMs) => ({ type: 'pull', kind: 'pieces', windowMs }),
  BULK_TARGETS,
)
/** Only the dialling end of a WebSocket masks, so that direction has its own row. The standard sets its cost. */
const BULK_FROM_DIALLER: RowPlan = {
  id: 'transport-bulk-ws-up',
  name: 'WebSocket bulk from the dialler (ratio to TCP)',
  unit: 'MB/s',
  metric: 'rate',
  ours: 'roots-ws-up',
  base: 'roots-tcp',
}

export const TRANSPORT_MEASURES: readonly Measure[] = [
  measure('transport-64', '64 in flight', 'calls/s', (windowMs) => ({ type: 'calls', inFlight: 64, windowMs }), [
    { of: 'ratio', atLeast: 0.4 },
  ]),
  { ...BULK, pairs: [...BULK.pairs, 'roots-ws-up'], rows: [...BULK.rows, BULK_FROM_DIALLER] },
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
