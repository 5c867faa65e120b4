// Long: it waits for real timeouts of connections.
import { execFileSync } from 'node:child_process'
import { setTimeout as delay } from 'node:timers/promises'
import { describe, expect, test, vi } from 'vitest'
import { CONNECTION_CHECK_MS } from '../../node/network/connections/connection-monitor.ts'
import { eventually } from '../support/eventually.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { deadline } from '../support/headroom.ts'
import { forgetConnections, openPorts } from './support/firewall.ts'
import type { Machines } from './support/machines.ts'
import { type Host, whyNoNetwork } from './support/network.ts'
import { firewalledHosts, freeze, GRACE_MS, PORT, type Root, startRoot } from './support/routes.ts'

vi.setConfig({ testTimeout: deadline(400_000) })

const reason = whyNoNetwork()
const PATIENT = { graceMs: GRACE_MS }
const HOUR_MS = 3_600_000
/** Longer than it takes to find any dead connection. */
const VERDICT_MS = 8 * CONNECTION_CHECK_MS

interface Tree {
  readonly server: Root
  readonly client: Root
  readonly farPid: number
}

/** The client's child `near` has a direct connection to the server's child `far`. Only the server has an open port. */
async function startTrees(machines: Machines): Promise<Tree> {
  const [one, two] = machines.hosts as [Host, Host]
  const server = await startRoot(machines, one, { name: 'server', listen: [`:${PORT}`], profile: 'wan' })
  const client = await startRoot(machines, two, { name: 'client', join: [`${one.address}:${PORT}`], profile: 'wan' })
  const farPid = await server.spawn('server', 'far', PATIENT)
  await client.spawn('client', 'near', PATIENT)
  await client.call('near', 'pidOf', 'far')
  await eventually('it is direct', async () => (await client.call('near', 'routesTo', 'far')).includes('direct'))
  await client.call('near', 'pidOf', 'far')
  return { server, client, farPid }
}

describe.skipIf(reason !== undefined)(`calls through a firewall${reason === undefined ? '' : `: ${reason}`}`, () => {
  expectNothingLeft()

  test(
    'fail when it forgets a connection to a child, and the next ones get through',
    { timeout: deadline(400_000) },
    async ({ skip }) => {
      using machines = firewalledHosts(skip)
      const { server, client } = await startTrees(machines)
      const waiting = client.call('near', 'outcomeOf', 'far', HOUR_MS)
      await eventually('the call runs', async () => (await server.call('far', 'naps')) === 1)
      // The roots keep their connection, so discovery notices nothing.
      using _ = forgetConnections(machines.network.router, machines.hosts[1]!, { exceptPid: client.program.pid })
      const late = client.call('near', 'outcomeOf', 'far', 0, 5_000_000)
      // Large arguments wait for their stream to open, so the late call cannot have started.
      expect(await Promise.all([waiting, late])).toEqual(['may have run', 'not sent'])
      expect(await client.call('near', 'outcomeOf', 'far')).toBe('answered')
      await eventually('the callee has cancelled', async () => (await server.call('far', 'naps')) === 0, VERDICT_MS)
    },
  )

  test('recover on direct and relayed routes when it forgets all connections', async ({ skip }) => {
    using machines = firewalledHosts(skip)
    const { server, client } = await startTrees(machines)
    await server.spawn('far', 'thread', { ...PATIENT, startMethod: 'thread' })
    const routes = ['client', 'near'].flatMap((from) => ['server', 'far', 'thread'].map((to) => [from, to] as const))
    const callAll = async (): Promise<Set<string>> =>
      new Set(await Promise.all(routes.map(async ([from, to]) => await client.call(from, 'outcomeOf', to))))
    expect(await callAll()).toEqual(new Set(['answered']))
    using _ = forgetConnections(machines.network.router, machines.hosts[1]!)
    expect(await callAll()).toContain('may have run')
    expect(await callAll()).toEqual(new Set(['answered']))
  })

  test('fail when it forgets a connection and blocks new ones', async ({ skip }) => {
    using machines = firewalledHosts(skip)
    const { client } = await startTrees(machines)
    {
      const wall = { exceptPid: client.program.pid, blocksNew: true }
      using _ = forgetConnections(machines.network.router, machines.hosts[1]!, wall)
      expect(await client.call('near', 'outcomeOf', 'far')).toBe('may have run')
    }
    expect(await client.call('near', 'outcomeOf', 'far')).toBe('answered')
  })

  test('wait for a frozen child, also when its socket is full', async ({ skip }) => {
    using machines = firewalledHosts(skip)
    const { client, farPid } = await startTrees(machines)
    await client.call('client', 'pidOf', 'far')
    const frozen = freeze(farPid)
    const large = Array.from({ length: 20 }, async () => await client.call('near', 'outcomeOf', 'far', 0, 50_000))
    const calls = Promise.all([...large, client.call('client', 'outcomeOf', 'far')])
    await delay(VERDICT_MS).finally(() => frozen[Symbol.dispose]())
    expect(new Set(await calls)).toEqual(new Set(['answered']))
  })

  test('carry large values over a slow link', async ({ skip }) => {
    using machines = firewalledHosts(skip)
    const { client } = await startTrees(machines)
    const two = machines.hosts[1]!
    const [ip = '', ...inHost] = two.command
    // Only the open connection is slow, so the callee would answer at once over a new one.
    const shaping = [
      'qdisc add dev eth0 root handle 1: htb',
      'class add dev eth0 parent 1: classid 1:1 htb rate 32kbit quantum 1514',
      ...openPorts(two, client.program.pid).map(
        ([port]) => `filter add dev eth0 parent 1: protocol ip u32 match ip sport ${port} 0xffff flowid 1:1`,
      ),
    ]
    execFileSync(ip, [...inHost, 'tc', '-batch', '-'], { input: shaping.join('\n') })
    // The values take about 30 s, in which the callee has nothing to reply.
    const calls = [1, 2, 3].map(async () => await client.call('near', 'outcomeOf', 'far', 20_000, 40_000))
    expect(new Set(await Promise.all(calls))).toEqual(new Set(['answered']))
  })
})
