// One short run. deploy-faults.search.test.ts has more hosts, every kind of command, and new seeds.
import { test } from 'vitest'
import { whyNoNetwork } from '../hosts/support/network.ts'
import { INSTALL_MS } from '../support/installed.ts'
import { useScaledWaits } from '../support/scaled-waits.ts'
import { fixedSeeds } from '../support/seeds.ts'
import { FLEET_WAIT_SCALE } from './support/fleet/fleet.ts'
import { playFaults } from './support/fleet/play-faults.ts'

useScaledWaits(FLEET_WAIT_SCALE)

test.skipIf(whyNoNetwork() !== undefined).for(fixedSeeds(1))(
  'after a few commands and faults, hosts settle on the newest good release, and no bad or undeployed one spreads (seed %i)',
  { timeout: 3 * INSTALL_MS },
  async (seed, { annotate }) => {
    const report = await playFaults({ seed, hosts: 3, rounds: 1, commandsPerRound: 4 })
    for (const part of report) await annotate(part)
  },
)
