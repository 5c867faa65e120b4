// Members of release 0.3.0 have neither `$read` nor the built-ins that list and repair work.
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { serveDashboard } from '../../../cli/dashboard/server.ts'
import { joinMesh } from '../../../index.ts'
import { Client } from '../../cli/dashboard/support/client.ts'
import { greenroom } from '../../cli/support/greenroom.ts'
import { eventually } from '../../support/eventually.ts'
import { INSTALL_MS } from '../../support/installed.ts'
import { startProgram } from '../../support/program.ts'
import { releasedFixture } from '../../support/released.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { tills } from '../../telemetry/fixtures/tills.ts'
import { parked, postTo, seed } from './support.ts'

const folder = useRuntimeDir()

const OLD_REPLICA = new URL('fixtures/old-replica.ts', import.meta.url)

test.each(['open', 'required'] as const)(
  'an operator sees and repairs the work of release 0.3.0 where grants are %s',
  { timeout: INSTALL_MS },
  async (grants) => {
    const store = `sqlite:${join(folder.path, 'tills.db')}`
    const options = { mesh: 'mixed', profile: 'wan', logLevel: 'silent', store, grants } as const
    const opened = await seed(store, [parked('ada'), parked('bob', { id: 'second' })])
    const file = await releasedFixture(OLD_REPLICA, '0.3.0')
    await using old = await startProgram(file, { args: [JSON.stringify(options)], fromModules: true })
    await old.waitForLine('serving', 30_000)
    await using dashboard = await serveDashboard(':0', { mesh: 'mixed', act: true, intervalMs: 250 })
    const client = new Client(dashboard.url)
    using page = await client.live()
    await page.next(({ actors }) => JSON.stringify(actors ?? '').includes('card 4111'))
    const drop = { act: 'drop', key: 'bob', work: 'timer:pay', id: 'second' }

    expect((await greenroom('describe', 'old', '--mesh', 'mixed')).stdout).toContain('sends: 0 done, 2 failing\n')
    expect((await greenroom('doctor', '--mesh', 'mixed')).stdout).toContain('2 failing timers and sends')
    expect(await postTo(client, 'work')).toContain('an older release')
    expect(await postTo(client, 'repair', drop)).toContain('an older release')
    await greenroom('entities', 'retry', 'till', 'ada', '--store', store)
    await eventually('the timer has run', async () => (await opened.timersOf('till/ada')).length === 0)
    expect(await postTo(client, 'state', { key: 'ada' })).toMatchObject({ state: '{ cents: 5 }' })

    await using _new = await joinMesh({ ...options, name: 'new', modules: [tills] })
    await eventually('the new member answers', async () => typeof (await postTo(client, 'work')) === 'object')
    for (const key of 'abcdefgh')
      expect(await postTo(client, 'state', { key })).toMatchObject({ state: '{ cents: 0 }' })
    expect(await postTo(client, 'repair', drop)).toEqual({ message: 'timer:pay of till bob was dropped' })
    old.kill('SIGTERM')
    await old.waitForExit()
  },
)
