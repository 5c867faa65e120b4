import { expect, test } from 'vitest'
import { deadline } from '../../support/headroom.ts'
import { searchSeeds } from '../../support/seeds.ts'
import { simulate } from './simulation.ts'

test.each([
  [20_000, 60],
  [10_000, 300],
  [1_000, 2_000],
])(
  'in %i runs of %i commands, steps and faults, the right hosts end on the newest good release',
  (seeds, events) => {
    const counts = simulate(searchSeeds(seeds), events)
    expect(counts['ends running']).toBeGreaterThan(seeds / 3)
    expect(counts['ends without any copy of its release'] ?? 0).toBeLessThan(seeds / 200)
  },
  deadline(600_000),
)
