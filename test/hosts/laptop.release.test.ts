import { describe, expect, test } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { openOnly, whyNoFirewall } from './support/firewall.ts'
import { type Machines, startMachines } from './support/machines.ts'
import { type Host, whyNoNetwork } from './support/network.ts'
import { mesh, PORT, type Root, startRoot, startUp } from './support/routes.ts'

const reason = whyNoNetwork()
const warnings = ({ program }: Root): string[] => program.stderr.filter((line) => line.includes('cannot be reached'))

/** Starts a server with a program on it, and lets a laptop join whose firewall drops connections to its programs. */
async function serve(machines: Machines, skip: (why: string) => never, ...flags: string[]): Promise<Root> {
  const [server, laptop] = machines.hosts as [Host, Host]
  const noFirewall = whyNoFirewall(laptop)
  if (noFirewall !== undefined) skip(noFirewall)
  openOnly(laptop, PORT)
  await startUp(machines, server, ...flags)
  await machines.greenroom(laptop, 'join', await machines.greenroom(server, 'invite', ...mesh))
  return await startRoot(machines, server, { name: 'caller' })
}

describe.skipIf(reason !== undefined)(
  `a laptop that has only joined${reason === undefined ? '' : `: ${reason}`}`,
  () => {
    expectNothingLeft()

    test("with relay: 'off' causes one warning where its child is looked up, and no problem in doctor", async ({
      skip,
    }) => {
      using machines = startMachines(2)
      const [server, laptop] = machines.hosts as [Host, Host]
      const caller = await serve(machines, skip)
      const program = await startRoot(machines, laptop, { name: 'laptop', relay: 'off' })
      await program.spawn('laptop', 'kid')
      await eventually(
        'it warns',
        async () => !(await caller.call('caller', 'knows', 'kid')) && warnings(caller).length > 0,
      )
      expect(await caller.call('caller', 'knows', 'kid')).toBe(false)
      expect(await machines.greenroom(server, 'doctor', ...mesh)).toMatch(/^note +reachability: laptop .* no port/m)
      for (const root of [program, caller]) await root.stop()
      expect(warnings(caller)).toEqual([expect.stringMatching(/caller .* has no route to kid .* relay: 'off'/)])
    })

    test('has reachable children although its port is closed', async ({ skip }) => {
      using machines = startMachines(2)
      const laptop = machines.hosts[1]!
      const caller = await serve(machines, skip)
      const program = await startRoot(machines, laptop, { name: 'laptop', listen: [':4002'] })
      const kid = await program.spawn('laptop', 'kid')
      expect(await caller.call('kid', 'pid')).toBe(kid)
      for (const root of [program, caller]) await root.stop()
    })

    test('has reachable children if it uses a relay', async ({ skip }) => {
      using machines = startMachines(2)
      const [server, laptop] = machines.hosts as [Host, Host]
      const caller = await serve(machines, skip, '--relay', 'offer')
      const program = await startRoot(machines, laptop, { name: 'laptop', relay: 'use' })
      const kid = await program.spawn('laptop', 'kid')
      expect(await caller.call('kid', 'pid')).toBe(kid)
      expect(await machines.greenroom(server, 'doctor', ...mesh)).not.toContain('reachability')
      for (const root of [program, caller]) await root.stop()
      expect(warnings(caller)).toEqual([])
    })
  },
)
