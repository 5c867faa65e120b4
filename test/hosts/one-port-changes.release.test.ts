import { readdirSync } from 'node:fs'
import { describe, expect, test, vi } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { deadline } from '../support/headroom.ts'
import { type Host, whyNoNetwork } from './support/network.ts'
import { firewalledHosts, freeze, PORT, type Root, startRoot, startUp } from './support/routes.ts'

vi.setConfig({ testTimeout: deadline(300_000) })

const reason = whyNoNetwork()
const OPEN = { listen: [`:${PORT}`], profile: 'lan' } as const
const clientOf = (host: Host) => ({ name: 'client', join: [`${host.address}:${PORT}`], profile: 'lan' }) as const
const routes = async (client: Root, to: string): Promise<string[]> => await client.call('client', 'routesTo', to)

describe.skipIf(reason !== undefined)(`a host with one open port${reason === undefined ? '' : `: ${reason}`}`, () => {
  expectNothingLeft()

  test('shares the port and the profile of `greenroom up` with programs that set neither', async ({ skip }) => {
    using machines = firewalledHosts(skip)
    const [one, two] = machines.hosts as [Host, Host]
    await using _ = await startUp(machines, one)
    const client = await startRoot(machines, two, { name: 'client', join: [`${one.address}:${PORT}`], profile: 'lan' })
    // This call leaves as soon as the program's first record arrives.
    const first = client.call('program', 'pid')
    const program = await startRoot(machines, one, { name: 'program' })
    expect(await first).toBe(program.program.pid)
    await program.spawn('program', 'child')
    expect([await client.call('program', 'profile'), await client.call('child', 'profile')]).toEqual(['lan', 'lan'])

    const local = await startRoot(machines, one, { name: 'local', listen: ['127.0.0.1:0'], profile: 'loopback' })
    expect(await local.call('local', 'addresses')).toEqual([expect.stringMatching(/^\/ip4\/127\.0\.0\.1\//)])
    expect(await local.call('local', 'profile')).toBe('loopback')
    for (const root of [local, program, client]) await root.stop()
  })

  test('relays past a busy parent, and connects directly once that parent runs again', async ({ skip }) => {
    using machines = firewalledHosts(skip)
    const [one, two] = machines.hosts as [Host, Host]
    const server = await startRoot(machines, one, { name: 'server', ...OPEN })
    const parent = await server.spawn('server', 'parent')
    const names = ['first', 'second', 'third']
    for (const name of names) await server.spawn('parent', name)
    const client = await startRoot(machines, two, clientOf(one))
    await client.call('server', 'pid')
    const descriptors = (): number => readdirSync(`/proc/${server.program.pid}/fd`).length
    const before = descriptors()
    {
      using _ = freeze(parent)
      await Promise.all(names.map(async (name) => await client.call(name, 'pid')))
      for (const name of names) expect(await routes(client, name)).toEqual(['relayed'])
    }
    for (const name of names)
      await eventually('it is direct', async () => (await routes(client, name)).includes('direct'))
    await eventually('the root has closed its copies', () => descriptors() <= before)

    // Sockets that are still queued when the parent dies must not keep the root running.
    await client.spawn('client', 'caller')
    process.kill(parent, 'SIGSTOP')
    await Promise.all(names.map(async (name) => await client.call('caller', 'pidOf', name)))
    process.kill(parent, 'SIGKILL')
    await server.stop()
    await client.stop()
  })

  test('makes a running program reachable when `greenroom up` starts, and when it restarts', async ({ skip }) => {
    using machines = firewalledHosts(skip)
    const [one, two] = machines.hosts as [Host, Host]
    const program = await startRoot(machines, one, { name: 'program' })
    const child = await program.spawn('program', 'child')
    const untilRelayed = async (is: boolean): Promise<void> => {
      for (const name of ['program', 'child'])
        await eventually(
          `${name} follows`,
          async () => (await program.call(name, 'addresses')).join().includes('circuit') === is,
        )
    }
    for (const signal of ['SIGKILL', 'SIGTERM'] as const) {
      const up = await startUp(machines, one)
      await untilRelayed(true)
      const client = await startRoot(machines, two, clientOf(one))
      expect([await client.call('program', 'pid'), await client.call('child', 'pid')]).toEqual([
        program.program.pid,
        child,
      ])
      await client.stop()
      up.kill(signal)
      await up.waitForExit()
      await untilRelayed(false)
    }
    await program.program.waitForLine("keeps profile 'loopback', but the resident root has since started with 'lan'")
    await program.stop()
  })

  test('connects a program directly to a caller with an open port, and sees its death at once', async ({ skip }) => {
    using machines = firewalledHosts(skip)
    const [one, two] = machines.hosts as [Host, Host]
    // In this profile, suspicion would take at least 8 s.
    await using _ = await startUp(machines, one, '--profile', 'wan')
    const program = await startRoot(machines, one, { name: 'program' })
    await program.spawn('program', 'child')
    const client = await startRoot(machines, two, { ...clientOf(one), ...OPEN, profile: 'wan' })
    await client.call('child', 'pid')
    await eventually('it is direct', async () => (await routes(client, 'child')).includes('direct'), 25_000)
    program.program.kill()
    await eventually('the program is gone', async () => !(await client.call('client', 'knows', 'program')), 6_000)
    await client.stop()
  })

  test('keeps a program in the mesh while `greenroom up` is down', async ({ skip }) => {
    using machines = firewalledHosts(skip)
    const [one, two] = machines.hosts as [Host, Host]
    const up = await startUp(machines, one, '--announce', `${one.address}:${PORT}`)
    const program = await startRoot(machines, one, { name: 'program' })
    const child = await program.spawn('program', 'child')
    const client = await startRoot(machines, two, { ...clientOf(one), ...OPEN })
    await client.call('program', 'pid')
    await eventually('it is direct', async () => (await routes(client, 'program')).includes('direct'), 25_000)
    up.kill()
    await eventually(
      'the resident root is gone',
      async () => !(await client.call('client', 'knows', `up${one.number}`)),
    )
    expect(await client.call('client', 'knows', 'program')).toBe(true)
    expect(await client.call('program', 'pid')).toBe(program.program.pid)
    await using _ = await startUp(machines, one)
    await eventually('the child is reachable again', async () => (await client.call('child', 'pid')) === child)
    for (const root of [client, program]) await root.stop()
  })
})
