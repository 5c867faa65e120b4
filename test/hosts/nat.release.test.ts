import { describe, expect, test } from 'vitest'
import { readInvitation } from '../../discovery/admission/invitation-format.ts'
import { eventually } from '../support/eventually.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { deadline } from '../support/headroom.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { expectAgreement, expectFoundEverywhere } from './support/agreement.ts'
import { translate, whyNoFirewall } from './support/firewall.ts'
import { knock } from './support/knock.ts'
import { startMember } from './support/member.ts'
import { placesFor, placesOf, PORT } from './support/nat-hosts.ts'
import { type Host, makeNetwork, whyNoNetwork } from './support/network.ts'

const reason = whyNoNetwork()
describe.skipIf(reason !== undefined)(`hosts behind NAT${reason === undefined ? '' : `: ${reason}`}`, () => {
  const runtime = useRuntimeDir()
  expectNothingLeft()

  test('stay relayed when their routers map each connection to a new port', async ({ skip }) => {
    using network = makeNetwork(3)
    const [relay, ...routers] = network.hosts as [Host, Host, Host]
    const noFirewall = whyNoFirewall(relay)
    if (noFirewall !== undefined) skip(noFirewall)
    for (const router of routers) translate(router, { ports: 'random' })
    const at = placesFor(runtime.path, [relay, ...routers.map((router) => network.behind(router))])
    const r = await startMember({ ...at(0), name: 'r', also: { relay: 'offer' } })
    const inside = { join: r.addresses, also: { relay: 'use', logLevel: 'info' } } as const
    const b = await startMember({ ...at(1), ...inside, name: 'b' })
    const c = await startMember({ ...at(2), ...inside, name: 'c' })
    await expectAgreement([r, b, c], ['r', 'b', 'c'], 20_000)
    await eventually(
      'one of them has tried it in vain',
      () => [b, c].some(({ output }) => /no direct connection to .*(timeout|abort)/i.test(output)),
      20_000,
    )
    expect(new Set(await b.ways('c'))).toEqual(new Set(['relayed']))
    await expectFoundEverywhere([r, b, c], ['r', 'b', 'c'])
    for (const member of [c, b, r]) await member.leave()
  })

  test(
    'with automatic relaying reserve a slot only when unreachable, and announce a forwarded port',
    { timeout: deadline(120_000) },
    async ({ skip }) => {
      using network = makeNetwork(4)
      const [relay, open, ...routers] = network.hosts as [Host, Host, Host, Host]
      const noFirewall = whyNoFirewall(relay)
      if (noFirewall !== undefined) skip(noFirewall)
      const [closed, passed] = routers.map((router) => network.behind(router)) as [Host, Host]
      // no holes can be punched through this one
      translate(routers[0], { ports: 'random' })
      translate(routers[1], { open: { port: PORT, to: passed } })
      const at = placesFor(runtime.path, [relay, open, closed, passed])
      const r = await startMember({ ...at(0), name: 'r', also: { relay: 'offer' } })
      const others = { join: r.addresses, also: { relay: 'auto' } } as const
      const o = await startMember({ ...at(1), ...others, name: 'o' })
      const c = await startMember({ ...at(2), ...others, name: 'c', actors: ['gretchen'], profile: 'loopback' })
      const p = await startMember({ ...at(3), ...others, name: 'p', actors: ['donny'] })
      const names = ['r', 'o', 'c', 'p', 'donny', 'gretchen']
      // A dial-back fails after 3 s, but the start of c waits only 2 s for it.
      await eventually('c has its place', async () => (await placesOf(c)) === 1, 20_000)
      await expectAgreement([r, o, c, p], names, 20_000)
      expect([await placesOf(o), await placesOf(c), await placesOf(p)]).toEqual([0, 1, 0])
      expect(readInvitation(await p.invite()).addresses).toContain(
        `/ip4/${routers[1]!.address}/tcp/${PORT}/p2p/${p.id}`,
      )
      await expectFoundEverywhere([r, o, c, p], names)
      expect(await o.ways('p')).toEqual(['direct'])
      await eventually('a relay is of no use between two of whom one is open', async () =>
        (await c.ways('p')).includes('direct'),
      )
      for (const member of [p, c, o, r]) await member.leave()
    },
  )

  for (const startMethod of ['process', 'warm', 'thread'] as const)
    test(`start actors (${startMethod}) and are found locally, although their announced address works only from outside`, async ({
      skip,
    }) => {
      using network = makeNetwork(2)
      const [outside, router] = network.hosts as [Host, Host]
      const noFirewall = whyNoFirewall(outside)
      if (noFirewall !== undefined) skip(noFirewall)
      const inside = network.behind(router)
      translate(router, { open: { port: PORT, to: inside } })
      const at = placesFor(runtime.path, [outside, inside])
      const announce = [`/ip4/${router.address}/tcp/${PORT}`]
      const studio = await startMember({ ...at(1), name: 'studio', actors: ['donny'], startMethod, also: { announce } })
      expect(knock(inside, router.address, PORT)).toBe('ECONNREFUSED')
      const laptop = await startMember({ ...at(0), name: 'laptop', join: studio.addresses })
      const neighbour = await startMember({ ...at(1), name: 'neighbour', listen: undefined })
      await expectAgreement([studio, laptop, neighbour], ['studio', 'donny', 'laptop', 'neighbour'], 20_000)
      expect(readInvitation(await studio.invite()).addresses).toEqual([`${announce[0]}/p2p/${studio.id}`])
      await expectFoundEverywhere([studio, laptop], ['studio', 'donny', 'laptop'])
      await expectFoundEverywhere([neighbour], ['studio', 'donny'])
      for (const member of [neighbour, laptop, studio]) await member.leave()
    })
})
