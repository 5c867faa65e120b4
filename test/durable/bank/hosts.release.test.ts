// Long: it injects every fault in turn.
import { test } from 'vitest'
import { fixedSeeds } from '../../support/seeds.ts'
import { describeBankOnHosts, expectRightUnderEveryFault } from './support/host-tests.ts'

/** The longest faults outlast the silence after which a replica loses its keys. The search has longer ones. */
const faultMs = [1_000, 4_000] as const

describeBankOnHosts((open) => {
  test.each(fixedSeeds(1))(
    'loses and doubles nothing, and is linearizable, under every fault (seed %i)',
    async (seed) => {
      await expectRightUnderEveryFault(await open({ seed, faultMs, route: 'a URL with two hosts' }))
    },
  )
})
