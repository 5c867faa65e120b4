import type { Command } from '../driver.ts'
import type { Measure, RowPlan, Target } from '../runner/measure.ts'
import { whyNoNats } from './nats.ts'

type What = Extract<Command, { type: 'topic' }>['what']

const LEVEL: readonly Target[] = [{ of: 'value', atLeast: 1 }]

export const TOPIC_MEASURES: readonly Measure[] = [
  measure('records', 'small records', 'msgs/s', LEVEL),
  measure('bytes', '1 KiB', 'msgs/s', LEVEL),
  measure('single', 'one at a time', 'msgs/s', []),
  measure('delay', 'one-way delay', 'ms', []),
]

function measure(what: What, label: string, figureUnit: string, targets: readonly Target[]): Measure {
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
      row('ours', `topic with 4 subscribers, ${label}`, figureUnit),
      row('nats', `  NATS over TLS, ${label}`, figureUnit),
      { ...row('ratio', `    the topic over that (${label})`, '×'), targets },
    ],
  }
}
