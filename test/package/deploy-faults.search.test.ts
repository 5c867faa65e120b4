// `GREENROOM_ROLLOUT_ROUNDS` asks for a longer run.
import { test } from 'vitest'
import { whyNoNetwork } from '../hosts/support/network.ts'
import { INSTALL_MS } from '../support/installed.ts'
import { useScaledWaits } from '../support/scaled-waits.ts'
import { searchSeeds } from '../support/seeds.ts'
import { FLEET_WAIT_SCALE } from './support/fleet/fleet.ts'
import { playFaults } from './support/fleet/play-faults.ts'

const ROUNDS = Number(process.env['GREENROOM_ROLLOUT_ROUNDS'] ?? 2)

useScaledWaits(FLEET_WAIT_SCALE)

test.skipIf(whyNoNetwork() !== undefined).for(searchSeeds(1))(
  'after any commands and faults, hosts settle on the newest good release, and no bad or undeployed one spreads (seed %i)',
  { timeout: (2 + ROUNDS) * INSTALL_MS },
  async (seed, { annotate }) => {
    const report = await playFaults({ seed, hosts: 5, rounds: ROUNDS, commandsPerRound: 7 })
    for (const part of report) await annotate(part)
  },
)
