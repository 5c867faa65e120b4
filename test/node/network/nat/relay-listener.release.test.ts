import { test } from 'vitest'
import { startNetwork } from '../../../../node/network/network.ts'
import { relayAddress } from '../../../../node/network/connections/multiaddrs.ts'
import { expectNothingLeft } from '../../../support/expect-nothing-left.ts'
import { deadline } from '../../../support/headroom.ts'
import { releasedBuild } from '../../../support/released.ts'
import { expectRelayed, host } from './support/relayed.ts'

expectNothingLeft()

test.each(['relay', 'holder'])(
  'a reservation works when its %s is the first release',
  async (old) => {
    const released = (await import(`${await releasedBuild()}/node/host.ts`)) as { startHost: typeof startNetwork }
    await using root = await host({ relays: true }, old === 'relay' ? released.startHost : startNetwork)
    const relay = relayAddress(root.addresses())!
    await using child = await host({ relay }, old === 'holder' ? released.startHost : startNetwork)
    await expectRelayed(child, relay)
  },
  deadline(300_000),
)
