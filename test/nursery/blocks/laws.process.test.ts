import { describe, test } from 'vitest'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { fixedSeeds } from '../../support/seeds.ts'
import { playInProcess } from './support/play-in-process.ts'
import { expectLawsHold } from './support/verdict.ts'

describe('random blocks in one process leave nothing behind', () => {
  expectNothingLeft()
  test.for(fixedSeeds(6))('seed %i', async (seed) => expectLawsHold(seed, await playInProcess(seed)))
})
