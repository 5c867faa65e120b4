import { expect, test } from 'vitest'
import { seeded } from '../simulator/rng.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { deadline } from '../support/headroom.ts'
import { searchSeeds } from '../support/seeds.ts'
import { meshHosts } from './support/claimants.ts'
import { drawProfile, HEAL_MS, injectFaults } from './support/host-faults.ts'
import { monotonic } from './support/monotonic.ts'
import { whyNoNetwork } from './support/network.ts'
import { tenuresOf } from './support/tenures.ts'
import { brokenLaws, only } from './support/workload-reports.ts'
import { HOSTS, ROOTS, Workload } from './support/workload.ts'

/** `GREENROOM_STORM_MS` asks for a longer storm. */
const STORM_MS = Number(process.env['GREENROOM_STORM_MS'] ?? 60_000)
const SEED = searchSeeds(1)[0]!

expectNothingLeft(10_000)

test.skipIf(whyNoNetwork() !== undefined)(
  `claims, calls and followers keep their guarantees under faults of firewalls and hosts: seed ${SEED} (needs root)`,
  { timeout: STORM_MS + deadline(8 * HEAL_MS) },
  async ({ skip }) => {
    using machines = meshHosts(HOSTS, skip)
    await using workload = new Workload(machines)
    const random = seeded(SEED)
    const events: string[] = []
    const startedAt = monotonic()
    const note = (event: string): void =>
      void events.push(`${((monotonic() - startedAt) / 1_000).toFixed(1)} s: ${event}`)
    const broken: string[] = []
    try {
      for (const root of ROOTS) {
        const profile = drawProfile(random, root)
        note(`start ${root.name} on host ${workload.hostOf(root).number} (${profile})`)
        await workload.start(root, profile)
      }
      await workload.startObserver()
      await workload.untilHealthy(HEAL_MS)
      await injectFaults(workload, random, STORM_MS, note)
      note('the faults are over')
      await workload.untilHealthy(HEAL_MS)
      note('the mesh has healed')
    } catch (error) {
      broken.push(String(error))
    }
    broken.push(...workload.deaths(), ...brokenLaws(workload.reports))
    const { reports } = workload
    note(
      `${tenuresOf(only(reports, 'held')).length} tenures, ${only(reports, 'called').length} calls, ` +
        `${only(reports, 'failed').length} errors, ${only(reports, 'marker').length} markers, ${only(reports, 'gap').length} gaps`,
    )
    if (broken.length === 0) broken.push(...(await workload.stop()))
    if (broken.length > 0) console.log(workload.log.join('\n'))
    if (broken.length > 0 || process.env['GREENROOM_STORM_MS'] !== undefined) console.log(events.join('\n'))
    expect(broken.slice(0, 20)).toEqual([])
  },
)
