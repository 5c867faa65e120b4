import { expect, test } from 'vitest'
import { searchSeeds } from '../../support/seeds.ts'
import { audit } from './support/audit.ts'
import { closeAndAudit, describeBankOnHosts, expectRightUnderEveryFault } from './support/host-tests.ts'
import type { Fault } from './support/on-hosts.ts'

const UNFENCED = new URL('fixtures/unfenced-store.ts', import.meta.url).href
/** The longest faults outlast a call's deadline, and the time that it takes to declare a root dead. */
const faultMs = [3_000, 12_000] as const
/** Each lone restart exposes only the few commits that wait at that moment, so there are several. */
const FAILOVERS: Fault[] = [
  'fail over',
  'depose a running primary',
  ...Array<Fault>(3).fill('fail over after a restart without the standby'),
]

describeBankOnHosts((open) => {
  test.each(searchSeeds(1))(
    'loses and doubles nothing, and is linearizable, under every fault (seed %i)',
    async (seed) => {
      await expectRightUnderEveryFault(await open({ seed, faultMs, route: 'a URL with two hosts' }))
    },
  )

  test.each(searchSeeds(1))('loses and doubles nothing in failovers behind one address (seed %i)', async (seed) => {
    const bank = await open({ seed, faultMs, route: 'a floating address' })
    await bank.round(FAILOVERS)
    await closeAndAudit(bank)
  })

  test('fails its audit when the store has no revision check', async () => {
    const store = (database: string): string => `${UNFENCED}?store=${encodeURIComponent(database)}`
    const bank = await open({ seed: 1, faultMs, route: 'a floating address', store })
    await bank.round(['cut a host from the others', 'deploy'])
    const { calls, books } = await bank.close()
    expect(Object.keys(audit(calls, books))).toEqual(expect.arrayContaining(['lost', 'not linearizable']))
  })
})
