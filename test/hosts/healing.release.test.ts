import { cpSync, existsSync, readFileSync, symlinkSync } from 'node:fs'
import { describe, expect, test } from 'vitest'
import type { DoctorReport } from '../../cli/commands/doctor.ts'
import { eventually } from '../support/eventually.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { deadline } from '../support/headroom.ts'
import { type Machines, startMachines } from './support/machines.ts'
import { type Host, whyNoNetwork } from './support/network.ts'
import { expectRoots, ip, MESH, named, up } from './support/peers.ts'

const reason = whyNoNetwork()
const TEST_MS = deadline(240_000)

const stateOf = (machines: Machines, host: Host): string => machines.env(host)['XDG_STATE_HOME']!

function withOwnPids(host: Host): Host {
  return { ...host, command: [...host.command, 'unshare', '--pid', '--kill-child', '--mount-proc'] }
}

function hasSaved(machines: Machines, host: Host, id: string): boolean {
  const file = `${stateOf(machines, host)}/greenroom/studio.kept/addresses.json`
  return existsSync(file) && readFileSync(file, 'utf8').includes(id)
}

async function identityFindings(machines: Machines, host: Host): Promise<DoctorReport['findings']> {
  const text = await machines
    .greenroom(host, 'doctor', ...MESH, '--json')
    .catch(({ stdout }: { stdout: string }) => stdout)
  const { findings } = JSON.parse(text) as DoctorReport
  return findings.filter(({ check, severity }) => check === 'identity' && severity === 'problem')
}

describe.skipIf(reason !== undefined)(`a mesh that heals by itself${reason === undefined ? '' : `: ${reason}`}`, () => {
  expectNothingLeft(10_000)

  test.each(['its identity', 'a new identity'])(
    'after the inviter is retired, a root that cannot be dialled finds a member that is back with %s',
    async (identity) => {
      using machines = startMachines(3)
      const [one, two, three] = machines.hosts as [Host, Host, Host]
      const inviter = await up(machines, one, '--name', 'inviter')
      const invitation = await machines.greenroom(one, 'invite', ...MESH)
      const server = await up(machines, two, '--name', 'server', '--join', invitation)
      const laptop = await up(machines, three, '--name', 'laptop', '--join', invitation, '--listen', '127.0.0.1:0')
      await eventually('the laptop knows the server', () => hasSaved(machines, three, server.id))
      await inviter.stop()
      await server.stop()
      await expectRoots(machines, three, ['laptop'])
      const back = await up(machines, two, '--name', identity === 'its identity' ? 'server' : 'successor')
      await expectRoots(machines, three, ['laptop', back.name])
      await eventually('the laptop has saved it', () => hasSaved(machines, three, back.id))
      await laptop.stop()
      // Without a local root, the command uses the saved addresses too.
      await expectRoots(machines, three, [back.name])
      await back.stop()
    },
    TEST_MS,
  )

  test(
    'a program and its child that start before the network, on a host with 30 bridges, are reached from both sides',
    async () => {
      using machines = startMachines(2)
      const [one, two] = machines.hosts as [Host, Host]
      ip(one, 'address flush dev eth0')
      const rex = await up(machines, one, '--name', 'rex')
      await using program = await machines.start(one, 'test/cli/fixtures/troupe.ts', {
        args: ['studio', '3', 'opera', 'tenor'],
      })
      await program.waitForLine('opera is ready', 30_000)
      for (let n = 0; n < 30; n++) machines.network.addInterface(one, `br-${n}`, `172.18.${n}.1`)
      ip(one, `address add ${one.address}/24 dev eth0`)
      ip(one, 'route add default via 198.18.1.1')
      const actors = async (): Promise<{ addresses: string[] }[]> =>
        JSON.parse(await machines.greenroom(one, 'actors', ...MESH, '--json')) as { addresses: string[] }[]
      await eventually('all have the address first', async () =>
        (await actors()).every(({ addresses }) => addresses[0]?.includes(one.address)),
      )
      const odeon = await up(machines, two, '--join', await machines.greenroom(one, 'invite', ...MESH))
      expect(await machines.greenroom(two, 'call', 'tenor', 'troupe#add', '1', '2', ...MESH)).toBe('3')
      await Promise.all([odeon.stop(), rex.stop()])
      expect(await machines.greenroom(one, 'call', 'tenor', 'troupe#add', '1', '2', ...MESH)).toBe('3')
      expect(await machines.greenroom(one, 'health', ...MESH)).toMatch(/^opera \(process \d+\) answers/)
      program.kill('SIGTERM')
      await program.waitForExit()
    },
    TEST_MS,
  )

  test(
    'a killed peer keeps its identity and invitations under a new host name, but no other name takes an identity',
    async () => {
      using machines = startMachines(3)
      const [one, two, three] = machines.hosts as [Host, Host, Host]
      const first = await up(machines, named(one, 'first'))
      const invitation = await machines.greenroom(one, 'invite', ...MESH)
      await first.stop('SIGKILL')
      const idOf = async (host: Host, ...args: string[]): Promise<string> => {
        const peer = await up(machines, host, ...args)
        await peer.stop()
        return peer.id
      }
      symlinkSync(stateOf(machines, one), stateOf(machines, two))
      const neighbour = await idOf(named(two, 'neighbour'))
      const second = await up(machines, named(one, 'second'))
      expect([second.name, second.id]).toEqual(['second', first.id])
      expect(await machines.greenroom(three, 'join', invitation)).toContain('has joined')
      await second.stop()
      const chosen = await idOf(one, '--name', 'chosen')
      const third = await idOf(named(one, 'third'))
      expect(new Set([first.id, neighbour, chosen, third]).size).toBe(4)
      expect([await idOf(named(one, 'second')), await idOf(named(two, 'neighbour'))]).toEqual([first.id, neighbour])
    },
    TEST_MS,
  )

  test(
    'a replica that announces the address of a running peer gets its own identity',
    async () => {
      using machines = startMachines(2)
      const [one, two] = machines.hosts as [Host, Host]
      const announce = ['--announce', `${one.address}:4001`]
      const first = await up(machines, named(one, 'first'), ...announce)
      symlinkSync(stateOf(machines, one), stateOf(machines, two))
      // The hosts share process ids, so the replica would find the other's lock held.
      const replica = await up(machines, withOwnPids(named(two, 'replica')), ...announce)
      expect(replica.id).not.toBe(first.id)
      await Promise.all([first.stop(), replica.stop('SIGKILL')])
    },
    TEST_MS,
  )

  test(
    'doctor names cloned machines on every host, until the clone has another host name',
    async () => {
      using machines = startMachines(3)
      const [one, two, three] = machines.hosts as [Host, Host, Host]
      const rex = await up(machines, one, '--name', 'rex')
      const image = await up(machines, named(two, 'image'), '--join', await machines.greenroom(one, 'invite', ...MESH))
      expect(await identityFindings(machines, one)).toEqual([])
      // The hosts share process ids, so the clone would find the original's lock held.
      const filter = (path: string): boolean => !path.endsWith('/running')
      cpSync(stateOf(machines, two), stateOf(machines, three), { recursive: true, filter })
      const clone = await up(machines, named(three, 'image'))
      for (const host of machines.hosts) {
        const finding = await eventually(
          'doctor names them',
          async () => (await identityFindings(machines, host))[0],
          20_000,
        )
        for (const address of [two.address, three.address]) expect(finding?.what).toContain(address)
      }
      await clone.stop()
      const renamed = await up(machines, named(three, 'renamed'))
      expect(renamed.id).not.toBe(image.id)
      await expectRoots(machines, one, ['rex', 'image', 'renamed'])
      expect(await identityFindings(machines, one)).toEqual([])
      await Promise.all([renamed.stop(), image.stop(), rex.stop()])
    },
    TEST_MS,
  )
})
