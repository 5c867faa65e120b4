import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { entitiesFailure, expectWorkerOutlastsHiccup, profileOn, serveEntities } from './support/laptop.ts'
import { startMachines } from './support/machines.ts'
import { type Host, whyNoNetwork } from './support/network.ts'
import { mesh, startUp } from './support/routes.ts'

const reason = whyNoNetwork()

describe.skipIf(reason !== undefined)(
  `a laptop that has only joined${reason === undefined ? '' : `: ${reason}`}`,
  () => {
    expectNothingLeft()

    test("takes the mesh's profile, so its worker outlasts a hiccup, and names the mesh's store", async () => {
      using machines = startMachines(2)
      const [server, laptop] = machines.hosts as [Host, Host]
      await startUp(machines, server, '--profile', 'wan', '--allow-spawn')
      await machines.greenroom(laptop, 'join', await machines.greenroom(server, 'invite', ...mesh))
      await expectWorkerOutlastsHiccup(machines, 'wan')
      expect(await profileOn(machines, laptop, { profile: 'lan' })).toBe('lan')

      const store = `sqlite:${join(machines.directory, 'ledgers.db')}`
      await serveEntities(machines, server, store)
      const named = `mesh 'routes' keeps its entities in ${store} on ledger-host`
      await eventually('it is named', async () => (await entitiesFailure(machines, laptop)).includes(named), 20_000)
      expect(await entitiesFailure(machines, laptop, 'migrate', '--create')).toContain(named)
      expect(existsSync(join(machines.env(laptop)['XDG_STATE_HOME']!, 'greenroom', 'entities'))).toBe(false)
    })
  },
)
