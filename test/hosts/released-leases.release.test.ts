// Long: it waits for leases to run out.
import { beforeEach, describe, expect, test } from 'vitest'
import { profiles } from '../../discovery/records/profile.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { INSTALL_MS } from '../support/installed.ts'
import { sideBySide } from '../support/side-by-side.ts'
import { meshHosts } from './support/claimants.ts'
import { type Cut, cutOff, cutOffArbiter, type Election, LAN, LOOPBACK, RESET, WAN } from './support/lease-cuts.ts'
import { whyNoNetwork } from './support/network.ts'

const { loopback, lan, wan } = profiles

describe.skipIf(whyNoNetwork() !== undefined)(
  'leases beside the last release (needs root)',
  { timeout: INSTALL_MS },
  () => {
    expectNothingLeft()
    // The cases of one test run side by side, and a skip must not come from within them.
    beforeEach(({ skip }) => meshHosts(1, skip)[Symbol.dispose]())

    test('give a claim one holder', async ({ skip }) => {
      const cuts: Cut[] = [
        [{ ...WAN, isLastRelease: true }, 'root', LOOPBACK, RESET],
        [{ ...LAN, isLastRelease: true }, 'child', LOOPBACK, 'drop'],
        [WAN, 'root', { ...LOOPBACK, isLastRelease: true }, RESET],
        [LAN, 'child', { ...LOOPBACK, isLastRelease: true }, 'drop'],
      ]
      await sideBySide(cuts, (cut) => cutOff(cut, skip))
    })

    test('are not lengthened for its holder with the same profile', async ({ skip }) => {
      const { movedMs } = await cutOff([{ ...LAN, isLastRelease: true }, 'child', LAN, 'drop'], skip)
      expect(movedMs).toBeLessThan(wan.claimLease - lan.claimRenew)
    })

    test('are not shortened under its arbiter with the same profile', async ({ skip }) => {
      const { lostMs } = await cutOff([LAN, 'child', { ...LAN, isLastRelease: true }, 'drop'], skip)
      expect(lostMs).toBeGreaterThan(loopback.claimLease)
    })

    test('let one root run the work', async ({ skip }) => {
      const elections: Election[] = [
        [{ ...WAN, isLastRelease: true }, LAN, RESET],
        [WAN, { ...LAN, isLastRelease: true }, 'drop'],
      ]
      await sideBySide(elections, (election) => cutOffArbiter(election, skip))
    })
  },
)
