import { randomBytes } from 'node:crypto'
import { describe, expect, test, vi } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { deadline } from '../support/headroom.ts'
import { INSTALL_MS } from '../support/installed.ts'
import { startPostgres, whyNoPostgres } from '../support/postgres.ts'
import type { Program } from '../support/program.ts'
import {
  entitiesFailure,
  expectWorkerOutlastsHiccup,
  forgetProfile,
  profileOn,
  serveEntities,
} from './support/laptop.ts'
import { type Machines, startMachines } from './support/machines.ts'
import { shareSecret } from './support/member.ts'
import { type Host, whyNoNetwork } from './support/network.ts'
import { mesh, PORT, startRoot, startUp } from './support/routes.ts'

vi.setConfig({ testTimeout: deadline(180_000) })

const reason = whyNoNetwork()

async function joinLaptop(machines: Machines): Promise<void> {
  const [server, laptop] = machines.hosts as [Host, Host]
  await machines.greenroom(laptop, 'join', await machines.greenroom(server, 'invite', ...mesh))
}

async function stop(program: Program): Promise<void> {
  program.kill('SIGTERM')
  await program.waitForExit()
}

describe.skipIf(reason !== undefined)(`a laptop without a profile${reason === undefined ? '' : `: ${reason}`}`, () => {
  expectNothingLeft()

  test('keeps its worker through a hiccup in a mesh with default settings', async () => {
    using machines = startMachines(2)
    await startUp(machines, machines.hosts[0]!, '--allow-spawn')
    await joinLaptop(machines)
    await expectWorkerOutlastsHiccup(machines, 'lan')
  })

  test('takes the profile of a root at an address, and keeps it when it only remembers that root', async () => {
    using machines = startMachines(2)
    const [server, laptop] = machines.hosts as [Host, Host]
    const folders = machines.hosts.map((host) => machines.env(host)['XDG_RUNTIME_DIR']!)
    shareSecret('routes', folders, randomBytes(32))
    await startUp(machines, server, '--profile', 'wan')
    const first = await startRoot(machines, laptop, { name: 'first', join: [`${server.address}:${PORT}`] })
    await eventually('it has joined', async () => await first.call('first', 'knows', 'up1'))
    expect(await first.call('first', 'profile')).toBe('wan')
    await first.stop()
    expect(await profileOn(machines, laptop)).toBe('wan')
    expect(await entitiesFailure(machines, laptop)).toContain("this machine has no store of mesh 'routes'")
  })

  test('follows a change of the profile, and takes the last one or lan while no host answers', async () => {
    using machines = startMachines(2)
    const [server, laptop] = machines.hosts as [Host, Host]
    const before = await startUp(machines, server)
    await joinLaptop(machines)
    await stop(before)
    const after = await startUp(machines, server, '--profile', 'wan')
    expect(await profileOn(machines, laptop)).toBe('wan')
    await stop(after)
    expect(await profileOn(machines, laptop)).toBe('wan')
    forgetProfile(machines, laptop)
    machines.network.split([server], [laptop])
    expect(await profileOn(machines, laptop)).toBe('lan')
    expect(await entitiesFailure(machines, laptop)).toMatch(/no store of mesh 'routes', and cannot ask .* --store/)
  })

  test.each([
    ['wan', 'wan'],
    ['loopback', 'lan'],
  ])(
    'runs greenroom up, in a mesh of profile %s, with %s',
    async (ofMesh, taken) => {
      using machines = startMachines(2)
      const [server, laptop] = machines.hosts as [Host, Host]
      await startUp(machines, server, '--profile', ofMesh)
      await startUp(machines, laptop, '--join', await machines.greenroom(server, 'invite', ...mesh))
      expect(await profileOn(machines, laptop)).toBe(taken)
    },
    deadline(120_000),
  )

  test.skipIf(whyNoPostgres())(
    "names the mesh's database without its password, and warns of a file of its own",
    async () => {
      using machines = startMachines(2)
      const [server, laptop] = machines.hosts as [Host, Host]
      await using postgres = await startPostgres({
        address: server.address,
        namespace: server.command,
        password: 'open-sesame',
      })
      const url = new URL(postgres.url)
      await startUp(machines, server)
      await joinLaptop(machines)
      const member = await serveEntities(machines, server, url.href)
      const named = `keeps its entities in postgres://${url.username}@${url.host}${url.pathname}`
      await eventually('it is named', async () => (await entitiesFailure(machines, laptop)).includes(named), 20_000)
      expect(await entitiesFailure(machines, laptop, 'show', 'ledger', 'a', '--json')).not.toContain(url.password)

      await stop(member)
      await machines.greenroom(laptop, 'entities', 'migrate', '--create', ...mesh)
      await serveEntities(machines, server, url.href)
      const isWarned = async (): Promise<boolean> => {
        const listing = await machines.start(laptop, 'cli/index.ts', { args: ['entities', ...mesh] })
        expect(await listing.waitForExit(20_000)).toMatchObject({ code: 0 })
        return listing.stderr.some((line) => line.startsWith('warning: ') && line.includes(named))
      }
      await eventually('it warns', isWarned, 20_000)
    },
    INSTALL_MS + 120_000,
  )
})
