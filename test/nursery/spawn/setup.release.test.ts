import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect, test } from 'vitest'
import { openNursery, run, waitForActor } from '../../../index.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { INSTALL_MS } from '../../support/installed.ts'
import { type Program, startProgram } from '../../support/program.ts'
import { oldestAndNewest, type Release, releasedBuild, releasesBefore, releasesSince } from '../../support/released.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { hosted, prepare } from './fixtures/released-host.ts'

const runtime = useRuntimeDir()
expectNothingLeft()

const replica = { modules: [hosted], groups: ['models'], on: 'old' }

async function startHost(release: Release): Promise<Program> {
  const machine = join(runtime.path, 'other')
  mkdirSync(machine, { mode: 0o700 })
  return await startProgram(new URL('fixtures/released-host.ts', import.meta.url), {
    fromModules: true,
    env: {
      RELEASED_LIBRARY: pathToFileURL(join(await releasedBuild(release), 'index.ts')).href,
      XDG_RUNTIME_DIR: machine,
      XDG_STATE_HOME: join(machine, 'state'),
    },
  })
}

test.each(oldestAndNewest(releasesSince('0.3.0')))(
  "an actor with a set-up joins its groups on a host of %s, which also passes staleCode: 'refuse'",
  { timeout: INSTALL_MS },
  async (release) => {
    await using host = await startHost(release)
    const invitation = (await host.waitForLine(/^invitation /, 60_000)).split(' ')[1]!
    await run(
      () =>
        openNursery(async (nursery) => {
          await waitForActor({ where: { groups: ['greenroom:hosts'] } })
          await nursery.startActor('with', { ...replica, setup: prepare })
          expect(await host.waitForLine(/^member /)).toBe('member with')
          nursery.cancel()
        }),
      { join: invitation, profile: 'lan', staleCode: 'refuse' },
    )
    host.kill('SIGTERM')
    await host.waitForExit()
  },
)

test.each(releasesBefore('0.3.0'))(
  'an actor with a set-up fails clearly on a host of %s, and never joins its groups',
  { timeout: INSTALL_MS },
  async (release) => {
    await using host = await startHost(release)
    const invitation = (await host.waitForLine(/^invitation /, 60_000)).split(' ')[1]!
    await run(
      () =>
        openNursery(async (nursery) => {
          await waitForActor({ where: { groups: ['greenroom:hosts'] } })
          await expect(nursery.startActor('with', { ...replica, setup: prepare })).rejects.toThrow(
            "its hosting root runs a build without the option 'setup': upgrade greenroom there",
          )
          await nursery.startActor('without', replica)
          expect(await host.waitForLine(/^member /)).toBe('member without')
          nursery.cancel()
        }),
      { join: invitation, profile: 'lan' },
    )
    host.kill('SIGTERM')
    await host.waitForExit()
  },
)
