import { test } from 'vitest'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { INSTALL_MS } from '../support/installed.ts'
import { ALL_RELEASES, oldestAndNewest } from '../support/released.ts'
import { whyNoNetwork } from './support/network.ts'
import { restartHost } from './support/reachable-arbiter.ts'

expectNothingLeft()

test.skipIf(whyNoNetwork() !== undefined).for(oldestAndNewest(ALL_RELEASES))(
  'a host of release %s takes over as the arbiter, and tokens still rise (needs root)',
  { timeout: INSTALL_MS },
  async (release, { skip }) => await restartHost(release, skip),
)
