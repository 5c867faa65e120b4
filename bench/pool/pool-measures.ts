import { whyNoTwoHosts } from '../network/two-hosts.ts'
import type { Measure, RowPlan, Target } from '../runner/measure.ts'

export const POOL_MEASURES: readonly Measure[] = [
  measure('tiny', [
    ['ours', 'tiny tasks in a pool', 'tasks/s'],
    ['piscina', '  tiny tasks in piscina', 'tasks/s'],
    ['ratio', '    the pool over that', '×', { of: 'value', atLeast: 1.5 }],
    ['pipelined', '  in piscina with 64 tasks a worker', 'tasks/s'],
    ['pipelinedRatio', '    the pool over that (64)', '×', { of: 'value', atLeast: 1.5 }],
  ]),
  measure('long', [
    ['ours', 'tasks of 50 ms in a pool', 'tasks/s'],
    ['piscina', '  tasks of 50 ms in piscina', 'tasks/s'],
    ['ratio', '    the pool over that (50 ms)', '×', { of: 'value', atLeast: 0.95 }],
  ]),
  measure('million', [
    ['ours', 'pool.map over a million inputs', 'tasks/s'],
    ['growth', '  memory at 99% of them over that at 10%', '×', { of: 'value', atMost: 1.05 }],
  ]),
  {
    ...measure('far', [
      ['map', 'busy share of workers 40 ms away, pool.map', '×', { of: 'value', atLeast: 0.7 }],
      ['run', '  the same with pool.run', '×', { of: 'value', atLeast: 0.7 }],
    ]),
    whyNot: whyNoTwoHosts,
  },
]

function measure(
  what: 'tiny' | 'long' | 'million' | 'far',
  rows: [metric: string, name: string, unit: string, ...Target[]][],
): Measure {
  const id = `pool-${what}`
  const pair = what === 'far' ? 'far-pool' : 'pool'
  return {
    id,
    pairs: [pair],
    command: (windowMs) => ({ type: 'pool', what, windowMs }),
    rows: rows.map(([metric, name, unit, ...targets]): RowPlan => ({
      id: `${id}-${metric}`,
      name,
      unit,
      metric,
      targets,
      ours: pair,
      base: 'none',
    })),
  }
}
