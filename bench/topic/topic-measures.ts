import type { Measure, RowPlan, Target } from '../runner/measure.ts'
import { whyNoNats } from './nats.ts'

const LEVEL: readonly Target[] = [{ of: 'value', atLeast: 1 }]

export const TOPIC_MEASURES: readonly Measure[] = [
  measure('records', 'small records', LEVEL),
  measure('bytes', '1 KiB', LEVEL),
  measure('single', 'one at a time', []),
]

function measure(what: 'records' | 'bytes' | 'single', label: string, targets: readonly Target[]): Measure {
  const id = `topic-${what}`
  const row = (metric: string, name: string, unit: string): RowPlan => ({
    id: `${id}-${metric}`,
    name,
    unit,
    metric,
    ours: 'topic',
    base: 'none',
  })
  return {
    id,
    pairs: ['topic'],
    whyNot: whyNoNats,
    command: (windowMs) => ({ type: 'topic', what, windowMs }),
    rows: [
      row('ours', `topic with 4 subscribers, ${label}`, 'msgs/s'),
      row('nats', `  NATS over TLS, ${label}`, 'msgs/s'),
      { ...row('ratio', `    the topic over that (${label})`, '×'), targets },
    ],
  }
}
