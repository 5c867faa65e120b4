import { expect, test } from 'vitest'
import { searchSeeds } from '../../support/seeds.ts'
import { randomReplicas } from './play.ts'

test.each(searchSeeds(400))('with replicas, two never work at once: seed %i', (seed) => {
  expect(randomReplicas(seed, undefined)).toBeUndefined()
})
