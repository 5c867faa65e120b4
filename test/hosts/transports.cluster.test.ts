import { describe, expect, test } from 'vitest'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { deadline } from '../support/headroom.ts'
import { QUIET } from '../support/quiet.ts'
import { startMachines } from './support/machines.ts'
import { type Host, whyNoNetwork } from './support/network.ts'
import { GRACE_MS, mesh, PORT, startRoot } from './support/routes.ts'

const reason = whyNoNetwork()

describe.skipIf(reason !== undefined)(`a mesh on other transports${reason === undefined ? '' : `: ${reason}`}`, () => {
  expectNothingLeft(10_000)

  test.each(['ws', 'sp+tcp'])(
    '%s carries invitations, commands, and calls between children',
    async (scheme) => {
      using machines = startMachines(2)
      const [one, two] = machines.hosts as [Host, Host]
      const options = { listen: [`${scheme}://:${PORT}`], profile: 'lan' } as const
      const server = await startRoot(machines, one, { ...options, name: 'server', allowSpawn: true })
      const invitation = await machines.greenroom(one, 'invite', ...mesh)
      const client = await startRoot(machines, two, { ...options, name: 'client', join: invitation })
      const near = await client.spawn('client', 'near', { graceMs: GRACE_MS })
      await client.call('server', 'pid')
      const far = await client.spawn('client', 'far', { on: 'server', graceMs: GRACE_MS })
      expect([await client.call('near', 'pidOf', 'far'), await server.call('far', 'pidOf', 'near')]).toEqual([
        far,
        near,
      ])
      expect(await machines.greenroom(two, 'call', 'far', 'routes#pid', ...mesh)).toBe(`${far}`)
      for (const name of ['server', 'client', 'near', 'far'])
        expect((await client.call(name, 'addresses')).join()).not.toMatch(/\/tcp\/\d+\/p2p/)
      await client.stop()
      await server.stop()
      expect([...server.program.stderr, ...client.program.stderr]).toEqual(QUIET)
    },
    deadline(90_000),
  )
})
