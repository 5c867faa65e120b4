import { test } from 'vitest'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { INSTALL_MS } from '../support/installed.ts'
import { whyNoNetwork } from './support/network.ts'
import { restartHost } from './support/reachable-arbiter.ts'

expectNothingLeft()

test.skipIf(whyNoNetwork() !== undefined)(
  'a host of the last release takes over as the arbiter, and tokens still rise (needs root)',
  { timeout: INSTALL_MS },
  async ({ skip }) => await restartHost(true, skip),
)
