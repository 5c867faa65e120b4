import { expect, test } from 'vitest'
import { whyNoNetwork } from '../hosts/support/network.ts'
import { SHORT } from '../soak/plan.ts'
import { soak } from '../soak/soak.ts'
import { INSTALL_MS } from '../support/installed.ts'

const reason = whyNoNetwork()

test.skipIf(reason !== undefined)(
  `three hosts under load and reboots fail no call to a live actor and leak nothing${reason === undefined ? '' : `: ${reason}`}`,
  { timeout: 2 * INSTALL_MS },
  async ({ onTestFailed }) => {
    const log: string[] = []
    onTestFailed(() => console.error(log.join('\n')))
    const { counts, failures } = await soak(SHORT, 1, (line) => log.push(line))
    expect(failures).toEqual([])
    expect(counts.reboots).toBe(3)
    expect(counts.actors).toBeGreaterThanOrEqual(SHORT.actors)
    expect(counts.jobs).toBeGreaterThan(SHORT.rounds * SHORT.quickJobs)
    expect(counts.lookUps).toBeGreaterThan(0)
  },
)
