import { test } from 'vitest'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { fixedSeeds } from '../../support/seeds.ts'
import { checkTopicLaw } from './support/model.ts'
import { openMeshWorld } from './support/worlds.ts'

expectNothingLeft()

test.each(fixedSeeds(1))('a subscriber receives or counts each message, once and in order (seed %i)', async (seed) => {
  await checkTopicLaw(seed, openMeshWorld, { steps: 20, topics: 50, burstBytes: 300_000 })
})
