// Refusals and stops between this build and the releases, each in a process of its own.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { expect, test } from 'vitest'
import { currentActor, expose, findActors, groupMembers, openNursery, run, service } from '../../index.ts'
import { tasks, work } from '../patterns/pool/fixtures/tasks.ts'
import { eventually } from '../support/eventually.ts'
import { INSTALL_MS } from '../support/installed.ts'
import { ALL_RELEASES, oldestAndNewest, releasedFixture } from '../support/released.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'

useRuntimeDir()
const mesh = { mesh: 'mixed-refusals', profile: 'wan' } as const

const added = (): string => currentActor().name
const shop = expose(import.meta, { added }, 'shop')

const REPLICA = new URL('fixtures/refusing-replica.ts', import.meta.url)

test.each(oldestAndNewest(ALL_RELEASES))(
  'a call that release %s refuses goes elsewhere, and that release sees a crash as a death',
  { timeout: INSTALL_MS },
  async (release) => {
    const file = await releasedFixture(REPLICA, release)
    await run(
      async () => {
        const replica = spawn(process.execPath, [file], { stdio: 'inherit' })
        try {
          await eventually('both are members', () => groupMembers('shop').length === 2, 30_000)
          for (let key = 0; key < 40; key++) expect(await service('shop', { key }).run(added)).toBe('current')
          await openNursery(
            async (nursery) => {
              const victim = await nursery.startActor('victim', { modules: [tasks], restart: 'temporary' })
              expect(await victim.run(work, { n: 7 })).toBe(7)
              expect(await findActors('released')[0]!.call('shop#crash', `${tasks.namespace}#work`)).toBe('ActorDied')
            },
            { strategy: 'one-for-one' },
          )
        } finally {
          replica.kill('SIGKILL')
          await once(replica, 'exit')
        }
      },
      { ...mesh, name: 'current', modules: [shop], groups: ['shop'] },
    )
  },
)
