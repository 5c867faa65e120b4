import { describe, expect, test } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { QUIET } from '../support/quiet.ts'
import { type Host, whyNoNetwork } from './support/network.ts'
import { firewalledHosts, freeze, GRACE_MS, PORT, startRoot } from './support/routes.ts'

const reason = whyNoNetwork()
const PATIENT = { graceMs: GRACE_MS }

describe.skipIf(reason !== undefined)(`a host with one open port${reason === undefined ? '' : `: ${reason}`}`, () => {
  expectNothingLeft()

  test('connects callers directly to processes below its root, and relays to threads', async ({ skip }) => {
    using machines = firewalledHosts(skip)
    const [one, two] = machines.hosts as [Host, Host]
    const options = { name: 'server', listen: [`:${PORT}`], profile: 'lan', allowSpawn: true } as const
    const server = await startRoot(machines, one, { ...options, startMethod: 'warm', warmActors: 1 })
    // It has no open port, so nothing can dial it back.
    const client = await startRoot(machines, two, { name: 'client', join: [`${one.address}:${PORT}`], profile: 'lan' })
    await client.call('server', 'pid')
    const pids = {
      hosted: await client.spawn('client', 'hosted', { ...PATIENT, on: 'server' }),
      warm: await server.spawn('server', 'warm', PATIENT),
      grandchild: await server.spawn('warm', 'grandchild', { ...PATIENT, startMethod: 'process' }),
    }
    await server.spawn('warm', 'thread', { ...PATIENT, startMethod: 'thread' })
    expect(await client.call('thread', 'pid')).toBe(pids.warm)
    expect(await client.call('client', 'routesTo', 'thread')).toEqual(['relayed'])
    for (const name of Object.keys(pids)) {
      await eventually('it is direct', async () => (await client.call(name, 'routesTo', 'client')).includes('direct'))
      // On a slow machine the relay may have won. This call follows the move to the direct connection.
      await client.call(name, 'pid')
    }
    {
      using _ = freeze(server.program.pid)
      for (const [name, pid] of Object.entries(pids)) expect(await client.call(name, 'pid')).toBe(pid)
    }
    await client.stop()
    await server.stop()
    expect([...server.program.stderr, ...client.program.stderr]).toEqual(QUIET)
  })
})
