import { expect, test } from 'vitest'
import { simulate } from './simulation.ts'

test.each([
  [20_000, 60],
  [10_000, 300],
  [1_000, 2_000],
])(
  'in %i runs of %i commands, steps and faults, the right hosts end on the newest good release',
  (seeds, events) => {
    expect(simulate(seeds, events)['ends running']).toBeGreaterThan(seeds / 3)
  },
  600_000,
)
