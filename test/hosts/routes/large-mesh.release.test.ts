// Alone: its roots would starve their neighbours.
import { setTimeout as delay } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { profiles } from '../../../discovery/records/profile.ts'
import { eventually } from '../../support/eventually.ts'
import { deadline } from '../../support/headroom.ts'
import { whyNoPostgres } from '../../support/postgres.ts'
import { block } from '../support/firewall.ts'
import { ManyRoots } from '../support/many-roots.ts'
import { whyNoNetwork } from '../support/network.ts'

const ROOTS = 39
const KILLED = 3
/** A crash needs one new link on each of the four rings, and a few for indirect probes. */
const MAX_NEW_CONNECTIONS = KILLED * 10

test.skipIf(whyNoNetwork() ?? whyNoPostgres())(
  'in a large mesh, a crash opens few connections, and a root that half of the others cannot dial stays alive',
  { timeout: deadline(6 * 60_000) },
  async () => {
    await using mesh = await ManyRoots.open(ROOTS)
    await mesh.start(1, { atOnce: 2 })
    await eventually('the links of the start have closed', () => mesh.connectedShare() < 0.35, 120_000)
    // The first crashes do not count: the roots still run cold code, and dials of the start may be under way.
    await mesh.kill(mesh.roots.slice(-KILLED))
    await mesh.untilAgreed()
    const survivors = mesh.roots.slice(0, -KILLED).map(({ host }) => host)
    const accepted = () => survivors.reduce((sum, host) => sum + host.traffic().accepted, 0)
    const before = accepted()
    await mesh.kill(mesh.roots.slice(-KILLED))
    await mesh.untilAgreed()
    expect(accepted() - before).toBeLessThanOrEqual(MAX_NEW_CONNECTIONS)

    // Roots that have just run late ask fewer relays.
    await Promise.all(mesh.roots.map(async (root) => await root.stall(2 * profiles.lan.probe.interval)))
    using firewall = block(mesh.network.router, survivors.at(-1)!, survivors.slice(10, 26), 'reject with tcp reset')
    // Only time shows that no suspicion ends in a verdict.
    await delay(profiles.lan.suspicion.max)
    expect(firewall.hasBegun()).toBe(true)
    expect(await mesh.wronglyRemoved()).toEqual([])
  },
)
