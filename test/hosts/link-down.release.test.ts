import { execFileSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { setTimeout as delay } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import { MISSING_ADDRESS_MS } from '../../discovery/seeds/address-changes.ts'
import { eventually } from '../support/eventually.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { expectFoundEverywhere } from './support/agreement.ts'
import { type Member, separateDirectories, shareSecret, startMember } from './support/member.ts'
import { type Host, makeNetwork, type Network, whyNoNetwork } from './support/network.ts'

const reason = whyNoNetwork()
const NAMES = ['h1', 'h2', 'actor1', 'actor2']
/** Well below the time after which a silent connection is aborted anyway. */
const QUICKLY_MS = MISSING_ADDRESS_MS / 6

function ip({ command: [program = '', ...inHost] }: Pick<Host, 'command'>, lines: readonly string[]): void {
  execFileSync(program, [...inHost, 'ip', '-batch', '-'], { input: lines.join('\n') })
}

describe.skipIf(reason !== undefined)(`a missing address${reason === undefined ? '' : `: ${reason}`}`, () => {
  const runtime = useRuntimeDir()
  expectNothingLeft()

  /** Starts two roots with a child each, and calls that never return between them. `ended` collects their errors. */
  async function startCalls(network: Network): Promise<{ members: Member[]; ended: unknown[] }> {
    const paths = separateDirectories(runtime.path, 2)
    shareSecret('hosts', paths, randomBytes(32))
    const members: Member[] = []
    for (const [i, host] of network.hosts.entries()) {
      const [name, actors, join] = [`h${i + 1}`, [`actor${i + 1}`], members[0]?.addresses ?? []]
      const plan = { name, actors, join, listen: [':4001'], profile: 'wan', startMethod: 'process' } as const
      members.push(await startMember({ ...plan, host, runtimeDir: paths[i]! }))
    }
    const [a, b] = members as [Member, Member]
    await a.wait('actor2', 10_000)
    await expectFoundEverywhere(members, NAMES)
    const ended: unknown[] = []
    const note = (outcome: unknown): number => ended.push(outcome)
    for (const call of [a.call('h2', 60_000), a.call('actor2', 60_000), b.call('h1', 60_000), b.call('actor1', 60_000)])
      call.then(note, note)
    await expectFoundEverywhere(members, NAMES)
    return { members, ended }
  }

  test('ends no call if its link is back in seconds, although another interface has appeared', async () => {
    using network = makeNetwork(2)
    const host = network.hosts[1]!
    const { members, ended } = await startCalls(network)
    network.plug(host, 'down')
    await delay(2_000)
    network.addInterface(host, 'wlan0', '198.19.0.2')
    await delay(2_000)
    network.plug(host, 'up')
    await eventually('the hosts reach each other', async () => (await members[0]!.find('actor2')).answer !== undefined)
    await expectFoundEverywhere(members, NAMES)
    expect(ended).toEqual([])
    for (const member of members) await member.leave()
  })

  test('is given up quickly when the peers answer over another interface', async () => {
    using network = makeNetwork(2)
    const host = network.hosts[1]!
    const { members, ended } = await startCalls(network)
    const router = { command: network.router }
    ip(router, [`link add way type veth peer name wlan0 netns ${host.command.at(-1)}`])
    ip(router, ['address add 198.19.0.1/24 dev way', 'link set way up'])
    ip(host, ['link set eth0 down', 'address add 198.19.0.2/24 dev wlan0', 'link set wlan0 up'])
    ip(host, ['route add default via 198.19.0.1'])
    await eventually('the calls have failed', () => ended.length === 4, QUICKLY_MS)
    await eventually('the child answers again', async () => (await members[0]!.find('actor2')).answer !== undefined)
    for (const member of members) await member.leave()
  })

  test('is given up quickly when it is replaced on a machine with 250 container interfaces', async () => {
    using network = makeNetwork(2)
    const host = network.hosts[1]!
    const pairs = Array.from({ length: 125 }, (_, i) => [`veth${i}a`, `veth${i}b`])
    const up = (name: string): string => `link set ${name} up`
    ip(
      host,
      pairs.flatMap((pair) => [`link add ${pair[0]} type veth peer name ${pair[1]}`, ...pair.map(up)]),
    )
    const { members, ended } = await startCalls(network)
    network.readdress(host)
    await eventually('the calls have failed', () => ended.length === 4, QUICKLY_MS)
    for (const member of members) await member.leave()
  })
})
