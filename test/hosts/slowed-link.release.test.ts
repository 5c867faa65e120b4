import { execFileSync } from 'node:child_process'
import { describe, expect, test } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { type Machines, startMachines } from './support/machines.ts'
import { type Host, whyNoNetwork } from './support/network.ts'
import { freeze, mesh, type Root, startRoot, startUp } from './support/routes.ts'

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

async function sendTwo(from: Root): Promise<string[]> {
  return await Promise.all([0, 1].map(async () => await from.call('a', 'outcomeOf', 'b', 0, VALUE_BYTES)))
}

/** Lets the windows of TCP and of the streams grow to suit a fast link. */
async function warmUp(from: Root): Promise<void> {
  for (let round = 0; round < 30; round++) await sendTwo(from)
}

describe.skipIf(reason !== undefined)(`a fast link that slows down${reason === undefined ? '' : `: ${reason}`}`, () => {
  expectNothingLeft()

  test.for([
    ['direct', '1mbit'],
    ['beside a third host', '2mbit'],
    ['relayed', '2mbit'],
  ] as const)('delivers its values, and neither end declares a death: %s, %s', async ([way, rate]) => {
    using machines = startMachines(3)
    const [a, b] = await startPair(machines, way)
    await warmUp(a)
    limitRate(machines.hosts[0]!, rate)
    expect(await sendTwo(a)).toEqual(['answered', 'answered'])
    expect([await a.call('a', 'verdicts'), await b.call('b', 'verdicts')]).toEqual([0, 0])
    await a.stop()
    await b.stop()
  })

  test('a silent root is declared dead only when its host takes no more data', async () => {
    using machines = startMachines(3)
    const [sender, receiver] = machines.hosts as [Host, Host]
    const [a, b] = await startPair(machines, 'direct')
    const pid = await b.call('b', 'pid')
    await warmUp(a)
    limitRate(sender, '200kbit')
    const start = receiver.traffic().receivedBytes
    const untilReceived = async (bytes: number): Promise<unknown> =>
      await eventually(`${bytes} bytes have arrived`, () => receiver.traffic().receivedBytes - start > bytes, 10_000)
    const outcomes = sendTwo(a)
    await untilReceived(25_000)
    using _frozen = freeze(pid)
    // This takes 7 s, and a verdict on a silent root at most 5 s.
    await untilReceived(200_000)
    expect(await a.call('a', 'verdicts')).toBe(0)
    expect(await outcomes).toEqual(['not sent', 'not sent'])
    expect(await a.call('a', 'verdicts')).toBe(1)
    await a.stop()
  })
})
