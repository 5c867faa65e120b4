import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { describe, expect, test } from 'vitest'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { deadline } from '../support/headroom.ts'
import { type Machines, startMachines } from './support/machines.ts'
import { type Host, whyNoNetwork } from './support/network.ts'
import { expectRoots, MESH, type ResidentRoot, up } from './support/peers.ts'

const reason = whyNoNetwork()
const TEST_MS = deadline(120_000)

async function addHost(
  machines: Machines,
  host: Host,
  inviter: Host,
  name = `host${host.number}`,
): Promise<ResidentRoot> {
  const invitation = await machines.greenroom(inviter, 'invite', ...MESH)
  return await up(machines, host, '--name', name, '--join', invitation, '--tag', 'web', '--allow-code')
}

async function rootsAtStart(machines: Machines, host: Host, ...listen: string[]): Promise<string[]> {
  const program = await machines.start(host, 'test/hosts/fixtures/roots-at-start.ts', { args: listen })
  await program.waitForExit(30_000)
  return JSON.parse(program.stdout.join('')) as string[]
}

describe.skipIf(reason !== undefined)(
  `a mesh whose hosts are replaced${reason === undefined ? '' : `: ${reason}`}`,
  () => {
    expectNothingLeft(10_000)

    test(
      'is followed by a laptop that only runs commands, and then found by its programs',
      async () => {
        using machines = startMachines(4)
        const [laptop, founder, ...empty] = machines.hosts as [Host, Host, ...Host[]]
        let last = { host: founder, root: await up(machines, founder, '--name', 'founder') }
        await machines.greenroom(laptop, 'join', await machines.greenroom(founder, 'invite', ...MESH))
        for (const host of empty) {
          const root = await addHost(machines, host, last.host)
          await expectRoots(machines, laptop, [last.root.name, root.name])
          await last.root.stop('SIGKILL')
          await expectRoots(machines, laptop, [root.name])
          last = { host, root }
        }
        expect(await rootsAtStart(machines, laptop)).toEqual([last.root.name])
        await last.root.stop()
      },
      TEST_MS,
    )

    test(
      'is found through the youngest of many hosts, when the others are switched off',
      async () => {
        using machines = startMachines(7)
        const [laptop, founder, ...others] = machines.hosts as [Host, Host, ...Host[]]
        const roots = [await up(machines, founder, '--name', 'founder')]
        for (const host of others) roots.push(await addHost(machines, host, founder))
        await machines.greenroom(laptop, 'context', 'add', 'live', await machines.greenroom(founder, 'invite', ...MESH))
        const youngest = roots.pop()!
        for (const root of roots) await root.stop()
        machines.network.split([laptop], [founder, ...others.slice(0, -1)])
        const book = `${machines.env(laptop)['XDG_STATE_HOME']}/greenroom/studio.kept/addresses.json`
        const outdated = readFileSync(book)
        await expectRoots(machines, laptop, [youngest.name])
        writeFileSync(book, outdated)
        expect(await rootsAtStart(machines, laptop)).toEqual([youngest.name])
        await youngest.stop()
      },
      TEST_MS,
    )

    test(
      'is found by a command at a known address that an empty host has taken',
      async () => {
        using machines = startMachines(3)
        const [laptop, one, two] = machines.hosts as [Host, Host, Host]
        const founder = await up(machines, one, '--name', 'founder')
        await machines.greenroom(laptop, 'join', await machines.greenroom(one, 'invite', ...MESH))
        const helper = await addHost(machines, two, one)
        await founder.stop()
        rmSync(machines.env(one)['XDG_RUNTIME_DIR']!, { recursive: true })
        const successor = await addHost(machines, one, two, 'successor')
        await helper.stop()
        await expectRoots(machines, laptop, ['successor'])
        await successor.stop()
      },
      TEST_MS,
    )

    test(
      'is synced with before a restarted host runs, be it the founder or one whose inviter is gone',
      async () => {
        using machines = startMachines(3)
        const [one, two, three] = machines.hosts as [Host, Host, Host]
        const founder = await up(machines, one, '--name', 'founder')
        const survivor = await addHost(machines, three, one)
        await (await addHost(machines, two, one)).stop()
        await founder.stop()
        expect(await rootsAtStart(machines, one, '0.0.0.0:0')).toEqual([survivor.name])
        expect(await rootsAtStart(machines, two, '0.0.0.0:0')).toEqual([survivor.name])
        machines.network.split([one], [two])
        expect(await rootsAtStart(machines, two, '0.0.0.0:0')).toEqual([survivor.name])
        // The founder's machine now runs nothing.
        await expectRoots(machines, one, [survivor.name])
        await survivor.stop()
      },
      TEST_MS,
    )
  },
)
