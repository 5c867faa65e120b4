import { describe, expect, test } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { startMachines } from './support/machines.ts'
import { expectCalls, expectRoute, joinWithChild } from './support/neighbours.ts'
import { type Host, whyNoNetwork } from './support/network.ts'
import { freeze, mesh, startUp } from './support/routes.ts'

const reason = whyNoNetwork()

describe.skipIf(reason !== undefined)(`a shared neighbour${reason === undefined ? '' : `: ${reason}`}`, () => {
  expectNothingLeft()

  test('connects two programs without ports, and their children', async () => {
    using machines = startMachines(3)
    const [hub, one, two] = machines.hosts as [Host, Host, Host]
    // Without this, hole punching would soon make the connections direct.
    machines.network.split([one], [two])
    await startUp(machines, hub)
    const a = await joinWithChild(machines, one, hub, { name: 'a' })
    const b = await joinWithChild(machines, two, hub, { name: 'b' })
    await expectCalls(a, 'a', 'b')
    await expectCalls(b, 'b', 'a')
    await eventually('each pair has one circuit', async () => (await a.call('a', 'circuitsOf', 'up1')) === 4, 10_000)
    await expectRoute(a, 'a', 'b', 'up1')
    await expectRoute(a, 'a-child', 'b-child', 'up1')
    expect(await machines.greenroom(one, 'doctor', ...mesh)).toMatch(/b \(\w+\) reaches a \(\w+\).* through up1/)
    expect([await a.call('a', 'verdicts'), await b.call('b', 'verdicts')]).toEqual([0, 0])
    {
      using _frozen = freeze(await b.call('b-child', 'pid'))
      // The time for a reply includes the search for a relay.
      await expect(machines.greenroom(one, 'ping', 'b-child', '--count', '1', '--json', ...mesh)).rejects.toMatchObject(
        { stdout: expect.stringContaining('5000 ms') },
      )
    }
    await a.stop()
    await b.stop()
  })
})
