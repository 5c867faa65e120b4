import { execFileSync } from 'node:child_process'
import { describe, expect, test } from 'vitest'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { type Machines, startMachines } from './support/machines.ts'
import { type Host, whyNoNetwork } from './support/network.ts'
import { mesh, type Root, startRoot, startUp } from './support/routes.ts'

const reason = whyNoNetwork()
const VALUE_BYTES = 1_500_000

/** Limits what a host sends. Packets queue, and none is lost. */
function limitRate({ command: [program = '', ...inHost] }: Host, rate: string): void {
  execFileSync(program, [...inHost, ...`tc qdisc add dev eth0 root tbf rate ${rate} burst 8k limit 8m`.split(' ')])
}

async function startPair(machines: Machines, way: string): Promise<[Root, Root]> {
  const [one, two, hub] = machines.hosts as [Host, Host, Host]
  if (way === 'relayed') machines.network.split([one], [two])
  const listen = way === 'relayed' ? {} : { listen: [':0'] }
  const hubJoin = way === 'direct' ? {} : { join: await startHub(machines, hub) }
  const b = await startRoot(machines, two, { name: 'b', profile: 'lan', ...listen, ...hubJoin })
  const join = await machines.greenroom(way === 'direct' ? two : hub, 'invite', ...mesh)
  return [await startRoot(machines, one, { name: 'a', profile: 'lan', join, ...listen }), b]
}

/** Returns an invitation. */
async function startHub(machines: Machines, hub: Host): Promise<string> {
  await startUp(machines, hub)
  return await machines.greenroom(hub, 'invite', ...mesh)
}

describe.skipIf(reason !== undefined)(`a fast link that slows down${reason === undefined ? '' : `: ${reason}`}`, () => {
  expectNothingLeft()

  test.for(['direct', 'beside a third host', 'relayed'])('delivers its values, and no root dies: %s', async (way) => {
    using machines = startMachines(3)
    const [a, b] = await startPair(machines, way)
    const sendTwo = async (): Promise<string[]> =>
      await Promise.all([0, 1].map(async () => await a.call('a', 'outcomeOf', 'b', 0, VALUE_BYTES)))
    for (let round = 0; round < 30; round++) await sendTwo()
    limitRate(machines.hosts[0]!, '2mbit')
    expect(await sendTwo()).toEqual(['answered', 'answered'])
    expect([await a.call('a', 'verdicts'), await b.call('b', 'verdicts')]).toEqual([0, 0])
    await a.stop()
    await b.stop()
  })
})
