import { describe, expect, test } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { deadline } from '../support/headroom.ts'
import { meshHosts, startClaimant } from './support/claimants.ts'
import { type Host, whyNoNetwork } from './support/network.ts'
import { restartHost, tryClaim } from './support/reachable-arbiter.ts'

expectNothingLeft()

describe.skipIf(whyNoNetwork() !== undefined)(
  'the route to the arbiter (needs root)',
  { timeout: deadline(60_000) },
  () => {
    test('a host that restarts becomes the arbiter of programs without a port', async ({ skip }) => {
      await restartHost(false, skip)
    })

    test('a claim without a route fails or warns, and names both ends', async ({ skip }) => {
      using machines = meshHosts(3, skip)
      const [hub, one, two] = machines.hosts as [Host, Host, Host]
      const side = { profile: 'loopback' } as const
      const quorum = ['shop']
      await using _first = await startClaimant(machines, hub, 'first', side, { quorum })
      await using _shop = await startClaimant(machines, one, 'shop', side, { quorum, hasPort: false })
      await using mail = await startClaimant(machines, two, 'mail', side, { quorum, hasPort: false })
      mail.type('root')
      mail.type('child')
      expect(await tryClaim(mail)).toMatch(/^NO_ROUTE cannot claim 'lock'.*mail.*no route.*shop.*listen/)
      for (const warning of [/claim of 'lock' waits.*answer: .*mail.*shop/, /waits.*through the root.*mail.*shop/])
        await eventually(String(warning), () => mail.stderr.some((line) => warning.test(line)), 30_000)
    })
  },
)
