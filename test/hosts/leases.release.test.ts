import { beforeEach, describe, expect, test } from 'vitest'
import { profiles } from '../../discovery/records/profile.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { INSTALL_MS } from '../support/installed.ts'
import { sideBySide } from '../support/side-by-side.ts'
import { contend, expectHandover, meet, meshHosts, startClaimant } from './support/claimants.ts'
import { type Cut, cutOff, cutOffArbiter, LAN, LOOPBACK, RESET, WAN } from './support/lease-cuts.ts'
import { type Host, whyNoNetwork } from './support/network.ts'

const reason = whyNoNetwork()
const { lan, wan } = profiles

describe.skipIf(reason !== undefined)(
  `leases${reason === undefined ? '' : `: ${reason}`}`,
  { timeout: INSTALL_MS },
  () => {
    expectNothingLeft()

    // The cases of one test run side by side, and a skip must not come from within them.
    beforeEach(({ skip }) => meshHosts(1, skip)[Symbol.dispose]())

    test('give a claim one holder, whatever the profiles and the firewall', async ({ skip }) => {
      const cuts: Cut[] = [
        [LAN, 'child', LAN, 'reject'],
        [WAN, 'root', LOOPBACK, 'drop'],
        [LAN, 'child', LOOPBACK, RESET],
        [LOOPBACK, 'root', WAN, RESET],
      ]
      await sideBySide(cuts, (cut) => cutOff(cut, skip))
    })

    test.for(['the same host', 'another host'])(
      "end at once when a root on the holder's machine sees it exit, with the arbiter on %s",
      async (place, { skip }) => {
        using machines = meshHosts(2, skip)
        const [one, two] = machines.hosts as [Host, Host]
        const home = place === 'the same host' ? one : two
        await using arbiter = await startClaimant(machines, one, 'first', WAN)
        await using witness = home === one ? undefined : await startClaimant(machines, two, 'witness', WAN)
        await using holder = await startClaimant(machines, home, 'holder', WAN, { port: 0 })
        await meet(witness ?? arbiter, 'holder')
        await contend(holder, arbiter)
        holder.kill()
        const [before, after] = await expectHandover(holder, arbiter)
        expect(after.from - before.until).toBeLessThan(wan.claimLease / 3)
      },
    )

    test('run out when nobody sees the holder exit', async ({ skip }) => {
      using machines = meshHosts(2, skip)
      const [one, two] = machines.hosts as [Host, Host]
      await using arbiter = await startClaimant(machines, one, 'first', LAN)
      await using holder = await startClaimant(machines, two, 'holder', LAN)
      await contend(holder, arbiter)
      holder.kill()
      const [before, after] = await expectHandover(holder, arbiter)
      expect(after.from - before.until).toBeGreaterThan(lan.claimLease - lan.claimRenew)
    })

    test('let one root run the work', async ({ skip }) => {
      await cutOffArbiter([WAN, LAN, RESET], skip)
    })
  },
)
