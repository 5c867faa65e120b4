import { describe, expect, test } from 'vitest'
import { fixedSeeds } from '../../support/seeds.ts'
import { randomReplicas } from './play.ts'
import {
  killedArbiter,
  killedHolder,
  leavingTogether,
  orderlyRollout,
  outdatedCandidate,
  splitAndHealed,
} from './scenarios.ts'

test.each(fixedSeeds(3))('with replicas, two never work at once: seed %i', (seed) => {
  expect(randomReplicas(seed, undefined)).toBeUndefined()
})

describe.each([
  ['another works within 20 s after the holder is killed', killedHolder],
  ['the work goes on while the arbiter is replaced', killedArbiter],
  ['each handover of an orderly rollout takes under a second', orderlyRollout],
  ['so does one in which the arbiter leaves too', leavingTogether],
  ['the work moves to the majority, and stays there when the minority returns', splitAndHealed],
  ['a candidate with an outdated token lets the next one try', outdatedCandidate],
])('%s', (_, scenario) => {
  test.each(fixedSeeds(2))('seed %i', (seed) => {
    expect(scenario(seed, undefined)).toBeUndefined()
  })
})
