// The link between `hub` and `berlin` is broken. Only a program on `laptop`, which has no port, is connected to both.
import { describe, expect, test } from 'vitest'
import { PROGRAM } from '../../features/debug/support/session.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { deadline } from '../../support/headroom.ts'
import { block, refuseDials, type Verdict } from '../support/firewall.ts'
import { expectRoute } from '../support/neighbours.ts'
import { whyNoNetwork } from '../support/network.ts'
import { GRACE_MS, type Root, startRoot } from '../support/routes.ts'
import { NamedMachines, STEP_MS } from './support/star.ts'

const reason = whyNoNetwork()
const mesh = 'star'

/** Starts the hub, and `berlin` with its child `till`. */
async function startEnds(all: NamedMachines): Promise<Root> {
  await all.open()
  const berlin = await startRoot(all.machines, all.host('berlin'), {
    mesh,
    name: 'berlin',
    listen: [':4001'],
    allowDebug: true,
    allowSpawn: true,
  })
  await berlin.spawn('berlin', 'till', { graceMs: GRACE_MS })
  return berlin
}

async function breakLink(all: NamedMachines, verdict: Verdict): Promise<void> {
  const { machines } = all
  const berlin = await startEnds(all)
  const laptop = await startRoot(machines, all.host('laptop'), { mesh, name: 'laptop' })
  await laptop.call('laptop', 'pidOf', 'berlin')
  block(machines.network.router, all.host('hub'), [all.host('berlin')], verdict)
  await expectRoute(berlin, 'berlin', 'hub', 'laptop', STEP_MS)
}

describe.skipIf(reason !== undefined)(
  `a relay without a port${reason === undefined ? '' : `: ${reason}`}`,
  { timeout: deadline(180_000) },
  () => {
    expectNothingLeft()

    test.for(['drop', 'reject with tcp reset'] as const)(
      'leads the command and its debugger to a root and its child (%s)',
      async (verdict) => {
        using all = new NamedMachines('berlin')
        await breakLink(all, verdict)
        for (const actor of ['berlin', 'till']) {
          await all.on('hub', 'ping', actor, '--count', '1')
          const profile = await all.on('hub', 'profile', actor, '--for', '100ms', '--output', '-')
          expect(JSON.parse(profile)).toHaveProperty('nodes')
        }
        expect(JSON.parse(await all.on('hub', 'heap', 'till', '--output', '-'))).toHaveProperty('snapshot')
        await all.on('hub', 'debug', '--stuck', 'till')
        // Its agent's connection to the relay passes through it.
        await expect(all.on('hub', 'attach', 'berlin')).rejects.toThrow('attach on its own machine')

        using session = all.terminal('hub', 'debug', 'till')
        await session.see(/till>$/)
        await session.type('void setTimeout(() => { debugger }, 100)', /paused[^]*till>$/)
        expect(await session.type('6 * 7')).toContain('\n42\n')
      },
    )

    test("is asked after the command's own root has found no way", async () => {
      using all = new NamedMachines('berlin')
      await startEnds(all)
      await all.untilListed('till')
      // Only the open connection between the two roots is left, so berlin must relay for its child.
      using _refused = refuseDials(all.machines.network.router)
      await all.on('hub', 'ping', 'till', '--count', '1')
    })

    test('lets run --debug stop a placed actor and its child, and hold their deadlines', async () => {
      using all = new NamedMachines('berlin')
      await breakLink(all, 'reject with tcp reset')
      {
        // A new program has a route to berlin only once the laptop has dialled it.
        using session = all.terminal('hub', 'run', '--debug', PROGRAM, 'placed', String(deadline(2_000)), 'berlin')
        await session.see(/no price for gold[^]*miner>$/)
        expect(await session.type('answer 50', /paused[^]*miner>$/)).toMatch(/answered: 50[^]*deadline in director/)
        await session.type('c', /remote pause: 2[^]*director>$/)
        await session.type('c', /root pause: 2\nstill there: 3/)
        await session.expectExit(0)
      }
      using nested = all.terminal('hub', 'run', '--debug', PROGRAM, 'hosted', '', 'berlin')
      await nested.see(/director on[^]*grandchild>$/)
    })
  },
)
