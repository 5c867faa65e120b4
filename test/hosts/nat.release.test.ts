import { randomBytes } from 'node:crypto'
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { readInvitation } from '../../discovery/admission/invitation-format.ts'
import { eventually } from '../support/eventually.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { expectAgreement, expectFoundEverywhere } from './support/agreement.ts'
import { translate, whyNoFirewall } from './support/firewall.ts'
import { knock } from './support/knock.ts'
import { type Member, shareSecret, startMember } from './support/member.ts'
import { type Host, makeNetwork, whyNoNetwork } from './support/network.ts'

const reason = whyNoNetwork()
const PORT = 4001

/** At how many relays it is reached, as an invitation by it says. */
async function placesOf(member: Member): Promise<number> {
  const { addresses } = readInvitation(await member.invite())
  return addresses.filter((address) => !address.endsWith(member.id)).length
}

/** How members are started on hosts, each with files of its own, that belong to one mesh and have one port open. */
function placesFor(runtimeDir: string, hosts: readonly Host[]) {
  const paths = hosts.map(({ number }) => join(runtimeDir, `host${number}`))
  for (const path of paths) mkdirSync(path, { mode: 0o700 })
  shareSecret('hosts', paths, randomBytes(32))
  return (index: number) => ({
    host: hosts[index]!,
    runtimeDir: paths[index]!,
    listen: [`/ip4/0.0.0.0/tcp/${PORT}`],
    profile: 'lan' as const,
  })
}

describe.skipIf(reason !== undefined)(`hosts behind NAT${reason === undefined ? '' : `: ${reason}`}`, () => {
  const runtime = useRuntimeDir()
  expectNothingLeft()

  // Security: Use a remote root as a relay uninvited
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
    await eventually(
      'their routers let them talk directly',
      async () => (await b.ways('c')).join() === 'direct,relayed',
      20_000,
    )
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
  }, 120_000)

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
    expect(await b.ways('c')).toEqual(['relayed'])
    await expectFoundEverywhere([r, b, c], ['r', 'b', 'c'])
    for (const member of [c, b, r]) await member.leave()
  }, 120_000)

  test(
    'with automatic relaying reserve a slot only when unreachable, and announce a forwarded port',
    { timeout: 120_000 },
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
    }, 60_000)
})
