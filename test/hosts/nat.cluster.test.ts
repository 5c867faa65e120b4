import { describe, expect, test } from 'vitest'
import { readInvitation } from '../../discovery/admission/invitation-format.ts'
import { eventually } from '../support/eventually.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { expectAgreement, expectFoundEverywhere } from './support/agreement.ts'
import { translate, whyNoFirewall } from './support/firewall.ts'
import { knock } from './support/knock.ts'
import { type Member, startMember } from './support/member.ts'
import { placesFor, placesOf, PORT } from './support/nat-hosts.ts'
import { type Host, makeNetwork, whyNoNetwork } from './support/network.ts'

const reason = whyNoNetwork()
describe.skipIf(reason !== undefined)(`hosts behind NAT${reason === undefined ? '' : `: ${reason}`}`, () => {
  const runtime = useRuntimeDir()
  expectNothingLeft()

  // Security: Keep a reservation at a remote root uninvited
  test('and their actors are reachable through a member that relays, but not through one that does not', async ({
    skip,
  }) => {
    using network = makeNetwork(4)
    const [open, relay, ...routers] = network.hosts as [Host, Host, Host, Host]
    const noFirewall = whyNoFirewall(open)
    if (noFirewall !== undefined) skip(noFirewall)
    translate(routers[0])
    translate(routers[1], { strangers: 'reject with tcp reset' })
    const [one, two] = routers.map((router) => network.behind(router)) as [Host, Host]
    const at = placesFor(runtime.path, [open, relay, one, two])
    expect([knock(one, relay.address), knock(relay, routers[0].address), knock(one, routers[1].address)]).toEqual([
      'ECONNREFUSED',
      'silence',
      'ECONNREFUSED',
    ])
    const a = await startMember({ ...at(0), name: 'a' })
    const startRelay = async (): Promise<Member> =>
      await startMember({ ...at(1), name: 'r', identity: 'kept', join: a.addresses, also: { relay: 'offer' } })
    const r = await startRelay()
    // the one of the two that offers nothing is asked as well
    const inside = { join: [...a.addresses, ...r.addresses], also: { relay: 'use' } }
    const b = await startMember({ ...at(2), ...inside, name: 'b', actors: ['donny'] })
    const c = await startMember({ ...at(3), ...inside, name: 'c', actors: ['gretchen'], startMethod: 'process' })
    const names = ['a', 'r', 'b', 'c', 'donny', 'gretchen']
    await expectAgreement([a, r, b, c], names, 20_000)
    await expectFoundEverywhere([a, r, b, c], names)
    // it has a place at the one that offers it, whose door lets strangers in, and at no other
    const { addresses } = readInvitation(await b.invite())
    expect(addresses).toEqual([
      `/ip4/${one.address}/tcp/${PORT}/p2p/${b.id}`,
      `/ip4/${relay.address}/tcp/${PORT}/p2p/${r.id}`,
    ])
    await eventually('their routers let them talk directly', async () => (await b.ways('c')).includes('direct'), 20_000)
    await r.kill()
    await eventually('its place is lost', async () => (await placesOf(b)) === 0)
    // they need it no more
    for (const [from, to] of [
      [b, c],
      [c, b],
    ] as const)
      expect((await from.find(to.name)).answer).toBe(to.id)
    // a relay that starts again is asked again
    const again = await startRelay()
    await eventually('it has its place again', async () => (await placesOf(b)) === 1, 20_000)
    for (const member of [c, b, again, a]) await member.leave()
  })
})
