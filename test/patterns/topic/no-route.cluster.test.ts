import { setTimeout as delay } from 'node:timers/promises'
import { expect, test } from 'vitest'
import type { RunOptions } from '../../../index.ts'
import { meshHosts } from '../../hosts/support/claimants.ts'
import { block } from '../../hosts/support/firewall.ts'
import type { Machines } from '../../hosts/support/machines.ts'
import { whyNoNetwork } from '../../hosts/support/network.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { deadline } from '../../support/headroom.ts'
import type { Tally } from './fixtures/news.ts'
import { complete, startMember } from './support/members.ts'

expectNothingLeft()

const hasNoNetwork = whyNoNetwork() !== undefined
const timeout = deadline(90_000)
/** Longer than `flush()` waits for a silent root, and shorter than it waits for a route. */
const OUTAGE_MS = 3_500
const PRIVATE = { listen: ['127.0.0.1:0'] }
const routeFrom = (from: string, to: string): RegExp => new RegExp(`${from} \\(.+ has no route to ${to} \\(`)

/** Starts a root on a host. It joins the first host. */
async function startOn(machines: Machines, index: number, name: string, options: RunOptions = {}) {
  const host = machines.hosts[index]!
  const join = index === 0 ? [] : [`${machines.hosts[0]!.address}:4001`]
  const member = await startMember(
    { mesh: 'hosts', name, profile: 'lan', listen: [`${host.address}:4001`], join, ...options },
    { command: host.command, env: machines.env(host) },
  )
  return { ...member, meet: async (other: string) => await member.ask('meet', other) }
}

test.skipIf(hasNoNetwork)(
  'a first flush fails if a subscriber has no route, and that one is told of its loss (needs root)',
  { timeout },
  async ({ skip }) => {
    using machines = meshHosts(3, skip)
    await using hub = await startOn(machines, 0, 'hub')
    await using reader = await startOn(machines, 1, 'reader', PRIVATE)
    await using writer = await startOn(machines, 2, 'writer', PRIVATE)
    await Promise.all([writer.meet('reader'), reader.meet('writer')])
    await Promise.all([hub.ask('listen', 'prices', 3), reader.ask('listen', 'prices', 3)])
    await writer.ask('send', 'prices', 3)
    const failure = await writer.ask('flush')
    expect(failure).toMatch(/^NOT_DELIVERED/)
    expect(failure).toMatch(routeFrom('writer', 'reader'))
    expect(await hub.ask('tally')).toEqual(complete(3))
    await reader.program.waitForLine(routeFrom('reader', 'writer'))
    writer.program.endInput()
    // JSON turns Infinity into null.
    expect(await reader.ask('tally')).toEqual({ received: 0, missed: null, misplaced: 0 })
  },
)

test.skipIf(hasNoNetwork)(
  'the commands report a later subscriber without a route, for its topic only and until it leaves (needs root)',
  { timeout },
  async ({ skip }) => {
    using machines = meshHosts(3, skip)
    const command = async (index: number, ...args: string[]) =>
      await machines.start(machines.hosts[index]!, 'cli/index.ts', { args: [...args, '--mesh', 'hosts'] })
    const publish = async (topic: string) => {
      const program = await command(2, 'publish', topic, 'x')
      return { code: (await program.waitForExit(30_000)).code, stderr: program.stderr.join() }
    }
    await using _hub = await startOn(machines, 0, 'hub')
    await using reader = await startOn(machines, 1, 'reader', PRIVATE)
    await using writer = await startOn(machines, 2, 'writer', PRIVATE)
    await Promise.all([writer.meet('reader'), reader.meet('writer')])
    await writer.ask('send', 'prices', 1)
    expect(await writer.ask('flush')).toBeNull()
    const subscriber = await command(1, 'subscribe', 'prices')
    await subscriber.waitForLine(routeFrom('reader', 'writer'), 20_000)
    expect(await publish('prices')).toEqual({ code: 1, stderr: expect.stringMatching(routeFrom('writer', 'reader')) })
    expect(await publish('weather')).toMatchObject({ code: 0 })
    subscriber.kill('SIGINT')
    await subscriber.waitForExit()
    await expect.poll(async () => await writer.ask('flush'), { timeout: deadline(10_000) }).toBeNull()
  },
)

test.skipIf(hasNoNetwork).for([
  { relay: undefined, topic: 'prices' },
  { relay: 'off', topic: 'prices' },
  { relay: 'off', topic: 'new' },
] as const)(
  'a flush of $topic over a link that drops packets delivers or fails, with relay $relay (needs root)',
  { timeout },
  async ({ relay, topic }, { skip }) => {
    using machines = meshHosts(3, skip)
    const { network, hosts } = machines
    await using _hub = await startOn(machines, 0, 'hub', relay && { relay })
    await using reader = await startOn(machines, 1, 'reader')
    await using writer = await startOn(machines, 2, 'writer')
    await Promise.all([writer.meet('reader'), reader.meet('writer')])
    await reader.ask('listen', topic, 2)
    await writer.ask('send', 'prices', 1)
    expect(await writer.ask('flush')).toBeNull()
    using _cut = block(network.router, hosts[1]!, [hosts[2]!], 'drop')
    await writer.ask('send', topic, 1)
    const failure = await writer.ask('flush')
    writer.program.kill('SIGKILL')
    const outcome = failure ?? ((await reader.ask('tally')) as Tally).received
    const noRoute = expect.stringMatching(routeFrom('writer', 'reader'))
    expect(outcome).toEqual(relay === 'off' ? noRoute : 2)
  },
)

test.skipIf(hasNoNetwork)(
  'a flush fails if a subscriber announces itself on a connection that drops packets (needs root)',
  { timeout },
  async ({ skip }) => {
    using machines = meshHosts(3, skip)
    const { network, hosts } = machines
    await using hub = await startOn(machines, 0, 'hub', { relay: 'off' })
    await using reader = await startOn(machines, 1, 'reader')
    await using writer = await startOn(machines, 2, 'writer')
    await Promise.all([writer.meet('reader'), reader.meet('writer')])
    await hub.ask('listen', 'prices', 1)
    await writer.ask('send', 'prices', 1)
    expect(await hub.ask('tally')).toEqual(complete(1))
    using _cut = block(network.router, hosts[1]!, [hosts[2]!], 'drop')
    await reader.ask('listen', 'prices', 1)
    expect(await writer.ask('flush')).toMatch(routeFrom('writer', 'reader'))
  },
)

test.skipIf(hasNoNetwork).for([
  { topic: 'prices', code: 1 },
  { topic: 'new', code: 0 },
])(
  'the command and its root report a root that nobody reaches, on the topic $topic (needs root)',
  { timeout },
  async ({ topic, code }, { skip }) => {
    using machines = meshHosts(2, skip)
    const { network, hosts } = machines
    // In this profile, the command has time to start before the reader is declared dead.
    await using reader = await startOn(machines, 0, 'reader', { profile: 'wan' })
    await using writer = await startOn(machines, 1, 'writer', { profile: 'wan' })
    await reader.meet('writer')
    await reader.ask('listen', 'prices', 2)
    const command = await machines.start(hosts[1]!, 'cli/index.ts', { args: ['publish', topic, '--mesh', 'hosts'] })
    await writer.ask('send', 'prices', 1)
    await writer.ask('flush')
    using _cut = block(network.router, hosts[0]!, [hosts[1]!], 'drop')
    command.type('x')
    command.endInput()
    expect(await command.waitForExit(30_000)).toMatchObject({ code })
    expect(command.stderr.join()).toContain('cut off from writer')
    await writer.program.waitForLine(/WARN.* reader /)
  },
)

test.skipIf(hasNoNetwork)(
  'a short outage and a host that goes down fail no flush (needs root)',
  { timeout },
  async ({ skip }) => {
    using machines = meshHosts(3, skip)
    const { network, hosts } = machines
    await using _hub = await startOn(machines, 0, 'hub')
    const reader = await startOn(machines, 1, 'reader')
    await using writer = await startOn(machines, 2, 'writer')
    await Promise.all([writer.meet('reader'), reader.meet('writer')])
    await reader.ask('listen', 'prices', 2)
    await writer.ask('send', 'prices', 1)
    expect(await writer.ask('flush')).toBeNull()
    const outage = block(network.router, hosts[1]!, [hosts[2]!], 'reject with tcp reset')
    await writer.ask('send', 'prices', 1)
    const [failure] = await Promise.all([writer.ask('flush'), delay(OUTAGE_MS).then(() => outage[Symbol.dispose]())])
    expect(failure).toBeNull()
    const { received, missed } = (await reader.ask('tally')) as Tally
    expect(received + missed).toBe(2)
    await reader.ask('listen', 'prices', 1)
    network.plug(hosts[1]!, 'down')
    network.killProcesses(hosts[1]!)
    await writer.ask('send', 'prices', 1)
    expect(await writer.ask('flush')).toBeNull()
    expect(writer.program.stderr.join()).not.toContain('no route')
  },
)
