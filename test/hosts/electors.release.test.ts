// Long: it waits for real leases.
import { randomBytes } from 'node:crypto'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { deadline } from '../support/headroom.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { sideBySide } from '../support/side-by-side.ts'
import { expectAgreement, expectElectors } from './support/agreement.ts'
import { meshHosts } from './support/claimants.ts'
import type { Machines } from './support/machines.ts'
import { type Member, type MemberOptions, shareSecret, startMember } from './support/member.ts'
import { type Host, makeNetwork, whyNoNetwork } from './support/network.ts'

const PORT = 4001
/** Longer than a verdict, an election and a grace period in profile `lan`. */
const RECOVERY_MS = 40_000
/** Longer than a name may take to list a host. */
const LATE_DNS_MS = 100_000
const WAYS = ['an invitation', "one host's address", 'a list', 'DNS', 'an alias', 'mDNS'] as const

const namesOf = (members: readonly Member[]): string[] => members.map(({ name }) => name)

async function untilGranted(member: Member, name: string): Promise<void> {
  const isHeld = async (): Promise<boolean> => (await member.claim(name, RECOVERY_MS)) === 'held'
  await eventually(`${member.name} gets '${name}'`, isHeld, RECOVERY_MS)
}

/** Waits until a member has no arbiter and names a missing elector. Returns what it says. */
async function untilMissing(member: Member, missing: Member): Promise<string> {
  const explanation = async (): Promise<string | undefined> => {
    const { waits } = await member.sight()
    return waits?.includes(`'${missing.name}'`) ? waits : undefined
  }
  return (await eventually(`${member.name} misses ${missing.name}`, explanation, RECOVERY_MS))!
}

/** Starts a root with a port. All but the first host join that one. */
async function startOn(machines: Machines, number: number, options: Partial<MemberOptions> = {}): Promise<Member> {
  const host = machines.hosts[number - 1]!
  return await startMember({
    name: `h${number}`,
    host,
    runtimeDir: machines.env(host)['XDG_RUNTIME_DIR']!,
    profile: 'lan',
    listen: [`:${PORT}`],
    join: number === 1 ? [] : [`${machines.hosts[0]!.address}:${PORT}`],
    ...options,
  })
}

describe.skipIf(whyNoNetwork() !== undefined)('electors (needs root)', { timeout: deadline(300_000) }, () => {
  const runtime = useRuntimeDir()
  expectNothingLeft()

  async function loseEachHost(way: (typeof WAYS)[number]): Promise<void> {
    using network = makeNetwork(3, 'switched')
    const addresses = network.hosts.map(({ address }) => address)
    const secret = randomBytes(32)
    let invitation: string | undefined
    const start = async (host: Host): Promise<Member> => {
      const runtimeDir = join(runtime.path, `${WAYS.indexOf(way)}-${host.number}`)
      const isInvited = way === 'an invitation' && host.number > 1
      if (!isInvited) shareSecret('hosts', [runtimeDir], secret)
      network.name(host, 'peers', way === 'an alias' ? addresses.slice(0, 1) : addresses)
      const also = {
        'an invitation': isInvited ? { join: invitation } : {},
        "one host's address": { join: [`${addresses[0]}:${PORT}`] },
        'a list': { join: addresses.map((address) => `${address}:${PORT}`) },
        DNS: { join: [`peers:${PORT}`] },
        'an alias': { join: [`peers:${PORT}`] },
        mDNS: { mdns: true },
      }[way]
      return await startMember({
        name: `h${host.number}`,
        host,
        runtimeDir,
        profile: 'lan',
        listen: [`:${PORT}`],
        also,
      })
    }
    const members = [await start(network.hosts[0]!)]
    if (way === 'an invitation') invitation = await members[0]!.invite()
    for (const host of network.hosts.slice(1)) members.push(await start(host))
    await expectElectors(members, members, way === 'an alias' ? LATE_DNS_MS : RECOVERY_MS)
    for (const [index, host] of network.hosts.entries()) {
      const others = members.toSpliced(index, 1)
      network.plug(host, 'down')
      await members[index]!.kill()
      await expectAgreement(others, namesOf(others), RECOVERY_MS)
      await untilGranted(others[0]!, `without h${host.number}`)
      network.heal()
      members[index] = await start(host)
      await expectAgreement(members, namesOf(members), RECOVERY_MS)
      await expectElectors(members, members, RECOVERY_MS)
    }
    for (const member of members) await member.leave()
  }

  test('of three hosts outlive the loss of each, however they have joined', async () => {
    await sideBySide(WAYS, loseEachHost)
  })

  test('are never laptops, which wait without their server, while it goes on without them', async ({ skip }) => {
    using machines = meshHosts(3, skip)
    const server = await startOn(machines, 1)
    const laptops = [
      await startOn(machines, 2, { listen: undefined }),
      await startOn(machines, 3, { listen: undefined }),
    ]
    await untilGranted(laptops[0]!, 'first')
    await expectElectors([server, ...laptops], [server], RECOVERY_MS)
    const { arbiter } = await server.sight()
    machines.network.split(machines.hosts.slice(0, 1), machines.hosts.slice(1))
    for (const laptop of laptops) await untilMissing(laptop, server)
    await untilGranted(server, 'second')
    machines.network.heal()
    await expectAgreement([server, ...laptops], ['h1', 'h2', 'h3'], RECOVERY_MS)
    expect((await server.sight()).arbiter).toEqual(arbiter)
    for (const laptop of laptops) expect((await laptop.sight()).reigns).toEqual([])
    for (const member of [...laptops, server]) await member.leave()
  })

  test('of two hosts wait for a crashed arbiter and say so, until it returns or is reset', async ({ skip }) => {
    using machines = meshHosts(2, skip)
    const [first, second] = [await startOn(machines, 1), await startOn(machines, 2)]
    await expectElectors([first, second], [first], RECOVERY_MS)
    await first.kill()
    expect(await untilMissing(second, first)).toContain('greenroom arbiter --reset')
    const returned = await startOn(machines, 1)
    await untilGranted(second, 'after the return')
    await returned.kill()
    await untilMissing(second, returned)
    expect((await second.sight()).reigns).toEqual([])
    await machines.greenroom(machines.hosts[1]!, 'arbiter', '--reset', '--yes', '--mesh', 'hosts')
    await untilGranted(second, 'after the reset')
    await expectElectors([second], [second], RECOVERY_MS)
    await second.leave()
  })

  test('with resetAfterMs let each side go on, log an error, and keep one arbiter afterwards', async ({ skip }) => {
    using machines = meshHosts(2, skip)
    const also = { arbiter: { resetAfterMs: 2_000 } }
    const members = [await startOn(machines, 1, { also }), await startOn(machines, 2, { also })]
    await expectElectors(members, members.slice(0, 1), RECOVERY_MS)
    machines.network.split(machines.hosts.slice(0, 1), machines.hosts.slice(1))
    for (const member of members) await untilGranted(member, 'twice')
    expect(members[1]!.output).toMatch(/ERROR.*reset/)
    machines.network.heal()
    await expectAgreement(members, namesOf(members), RECOVERY_MS)
    for (const member of members) await member.leave()
  })
})
