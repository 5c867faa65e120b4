import { expect, test } from 'vitest'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { searchSeeds } from '../../support/seeds.ts'
import { withoutSwapTimers } from './fixtures/wrap-store.ts'
import { runInMesh } from './support/in-mesh.ts'

expectNothingLeft()

test.each(searchSeeds(8))('the bank is right after many faults in a test mesh (seed %i)', async (seed) => {
  expect((await runInMesh(seed, 4)).findings).toEqual({})
})

test.each(searchSeeds(2))('the bank is right on a store without swapTimers (seed %i)', async (seed) => {
  expect((await runInMesh(seed, 2, { wrap: withoutSwapTimers })).findings).toEqual({})
})
