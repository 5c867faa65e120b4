import { setTimeout as delay } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { profiles } from '../../discovery/records/profile.ts'
import { eventually } from '../support/eventually.ts'
import { whyNoPostgres } from '../support/postgres.ts'
import { Load } from './support/many-roots-load.ts'
import { ManyRoots } from './support/many-roots.ts'
import { whyNoNetwork } from './support/network.ts'

const ROOTS = 100
const whyNot = whyNoNetwork() ?? whyNoPostgres()

test.skipIf(whyNot)(
  'a hundred roots keep few connections, and lose no call, message or living root when ten and the seed are killed',
  { timeout: 20 * 60_000 },
  async () => {
    await using mesh = await ManyRoots.open(ROOTS)
    await mesh.start()
    await eventually('the seed has closed its idle connections', () => mesh.seedConnections() <= 24, 120_000)
    const load = new Load(mesh)
    await load.subscribe()
    expect(mesh.connectedShare()).toBeLessThan(0.25)
    load.startMessages()
    await load.deploy()
    await load.startCalls()
    await load.deploy()
    expect(await mesh.greenroom(mesh.roots[1]!, 'members')).toContain(`root-${ROOTS}`)
    await load.killTenAndSeed()
    // Only time shows that no wrong suspicion is still running.
    await delay(profiles.lan.suspicion.max)
    const { calls, ...faults } = await load.stop()
    expect(faults).toEqual({ failures: [], lost: 0, wronglyRemoved: [] })
    expect(calls).toBeGreaterThan(2 * ROOTS)
  },
)
