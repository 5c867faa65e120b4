import { describe, expect, test } from 'vitest'
import { whyNoNetwork } from '../../hosts/support/network.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { INSTALL_MS } from '../../support/installed.ts'
import { fixedSeeds, searchSeeds } from '../../support/seeds.ts'
import { LAWS } from './support/laws.ts'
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

    test('0.6.0 breaks each of the laws', { timeout: INSTALL_MS }, async () => {
      const broken = new Set<string>()
      for (const seed of fixedSeeds(5)) {
        const { violations } = await playOnHosts(seed, '0.6.0')
        for (const { law } of violations) broken.add(law)
        if (broken.size === LAWS.length) break
      }
      expect(broken).toEqual(new Set(LAWS))
    })
  })
})
