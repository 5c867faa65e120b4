import { describe, test } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { startMachines } from './support/machines.ts'
import { type Host, whyNoNetwork } from './support/network.ts'
import { expectRoots, ip, MESH, named, up } from './support/peers.ts'

const reason = whyNoNetwork()

describe.skipIf(reason !== undefined)(`a resident root${reason === undefined ? '' : `: ${reason}`}`, () => {
  expectNothingLeft(10_000)

  test('that starts before its IPv6-only network invites others once the address is there', async () => {
    using machines = startMachines(2)
    const [one, two] = machines.hosts as [Host, Host]
    machines.network.wire(one, two)
    for (const host of [one, two]) ip(host, 'address flush dev eth0')
    const rex = await up(machines, named(one, 'rex'))
    ip(one, 'address add 2001:db8::1/64 dev to2 nodad')
    ip(two, 'address add 2001:db8::2/64 dev to1 nodad')
    const invite = async (): Promise<string> => await machines.greenroom(one, 'invite', ...MESH).catch(() => '')
    const odeon = await up(machines, named(two, 'odeon'), '--join', await eventually('it can invite', invite))
    await expectRoots(machines, one, ['rex', 'odeon'])
    await Promise.all([odeon.stop(), rex.stop()])
  })
})
