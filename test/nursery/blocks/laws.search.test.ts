import { describe, test } from 'vitest'
import { whyNoNetwork } from '../../hosts/support/network.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { searchSeeds } from '../../support/seeds.ts'
import { playInProcess } from './support/play-in-process.ts'
import { playOnHosts } from './support/play-on-hosts.ts'
import { expectLawsHold } from './support/verdict.ts'

const reason = whyNoNetwork()
const note = reason === undefined ? '' : `: ${reason}`

describe('random blocks leave nothing behind', () => {
  expectNothingLeft()

  describe('in one process', () => {
    test.for(searchSeeds(60))('seed %i', async (seed) => expectLawsHold(seed, await playInProcess(seed)))
  })

  describe.skipIf(reason !== undefined)(`across hosts${note}`, () => {
    test.for(searchSeeds(20))('seed %i', async (seed) => expectLawsHold(seed, await playOnHosts(seed)))
  })
})
