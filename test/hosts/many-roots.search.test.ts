import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { profiles } from '../../discovery/records/profile.ts'
import { eventually } from '../support/eventually.ts'
import { deadline } from '../support/headroom.ts'
import { whyNoPostgres } from '../support/postgres.ts'
import { Load } from './support/many-roots-load.ts'
import { ManyRoots } from './support/many-roots.ts'
import { whyNoNetwork } from './support/network.ts'

const ROOTS = 100
/** The steady work between two steps. Each step is a burst for the processors that all roots share. */
const SETTLE_MS = 20_000
const whyNot = whyNoNetwork() ?? whyNoPostgres()

test.skipIf(whyNot)(
  'a hundred roots keep few connections, and lose no call, message or living root when ten and the seed are killed',
  { timeout: deadline(20 * 60_000) },
  async () => {
    await using mesh = await ManyRoots.open(ROOTS)
    await mesh.start()
    await eventually('the seed has closed its idle connections', () => mesh.seedConnections() <= 24, 120_000)
    const load = new Load(mesh)
    await load.subscribe()
    expect(mesh.connectedShare()).toBeLessThan(0.25)
    load.startMessages()
    await delay(SETTLE_MS)
    await load.deploy()
    await load.startCalls()
    await delay(SETTLE_MS)
    expect(await mesh.greenroom(mesh.roots[1]!, 'members')).toContain(`root-${ROOTS}`)
    await load.killTenAndSeed()
    // Only time shows that no wrong suspicion is still running.
    await delay(profiles.lan.suspicion.max)
    const { calls, ...faults } = await load.stop()
    expect(faults).toEqual({ failures: [], lost: 0, wronglyRemoved: [] })
    expect(calls).toBeGreaterThan(2 * ROOTS)
  },
)

test.skipIf(whyNot)(
  'among many hosts, each learns of a deployment, and the history shows the newest root at once',
  { timeout: deadline(10 * 60_000) },
  async () => {
    await using mesh = await ManyRoots.open(22)
    await mesh.start(22)
    const ofHost = await mesh.greenroom(mesh.roots[1]!, 'history', '--type', 'up', '--actor', 'root-22', '--json')
    expect(ofHost).toContain('root-22')
    await new Load(mesh).deploy()
    const records = mesh.roots.map(({ env }) =>
      join(env['XDG_STATE_HOME']!, 'greenroom/many.kept/deployments/shop.json'),
    )
    await eventually('each host has the plan', () => records.every(existsSync), 30_000)
    const table = await mesh.greenroom(mesh.roots[1]!, 'deployments')
    expect(table.match(/ running /g)).toHaveLength(5)
  },
)
