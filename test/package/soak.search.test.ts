import { expect, test } from 'vitest'
import { whyNoNetwork } from '../hosts/support/network.ts'
import { SHORT } from '../soak/plan.ts'
import { soak } from '../soak/soak.ts'
import { INSTALL_MS } from '../support/installed.ts'
import { searchSeeds } from '../support/seeds.ts'

const reason = whyNoNetwork()
const seed = searchSeeds(1)[0]!

test.skipIf(reason !== undefined)(
  `three hosts under load and reboots fail no call to a live actor and leak nothing, seed ${seed}${reason === undefined ? '' : `: ${reason}`}`,
  { timeout: 2 * INSTALL_MS },
  async ({ onTestFailed }) => {
    const log: string[] = []
    onTestFailed(() => console.error(log.join('\n')))
    const { counts, failures } = await soak(SHORT, seed, (line) => log.push(line))
    expect(failures).toEqual([])
    expect(counts.reboots).toBe(3)
    expect(counts.actors).toBeGreaterThanOrEqual(SHORT.actors)
    expect(counts.jobs).toBeGreaterThan(SHORT.rounds * SHORT.quickJobs)
    expect(counts.lookUps).toBeGreaterThan(0)
  },
)
