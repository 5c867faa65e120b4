import { describe, test } from 'vitest'
import { whyNoNetwork } from '../../hosts/support/network.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { fixedSeeds } from '../../support/seeds.ts'
import { playOnHosts } from './support/play-on-hosts.ts'
import { expectLawsHold } from './support/verdict.ts'

const reason = whyNoNetwork()
const note = reason === undefined ? '' : `: ${reason}`

describe.skipIf(reason !== undefined)(`random blocks across hosts leave nothing behind${note}`, () => {
  expectNothingLeft()
  test.for(fixedSeeds(2, 7))('seed %i', async (seed) => expectLawsHold(seed, await playOnHosts(seed)))
})
