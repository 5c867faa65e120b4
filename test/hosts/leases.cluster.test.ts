import { test } from 'vitest'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { contend, expectHandover, meshHosts, startClaimant } from './support/claimants.ts'
import { block } from './support/firewall.ts'
import { type Host, whyNoNetwork } from './support/network.ts'

expectNothingLeft()

test.skipIf(whyNoNetwork() !== undefined)(
  'a claim behind a firewall that rejects moves only after its holder has lost it (needs root)',
  async ({ skip }) => {
    using machines = meshHosts(2, skip)
    const [one, two] = machines.hosts as [Host, Host]
    await using arbiter = await startClaimant(machines, one, 'first', { profile: 'loopback' })
    await using holder = await startClaimant(machines, two, 'holder', { profile: 'loopback' })
    await contend(holder, arbiter)
    using _ = block(machines.network.router, two, [one], 'reject with tcp reset')
    await expectHandover(holder, arbiter)
  },
)
