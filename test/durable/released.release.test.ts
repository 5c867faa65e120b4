// Every release uses entities by their function ids, also one that has no entities of its own.
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { run } from '../../index.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { execute, INSTALL_MS } from '../support/installed.ts'
import { ALL_RELEASES, oldestAndNewest, releasedBuild, releasedFixture } from '../support/released.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { accounts, statement } from './fixtures/guarded.ts'

const folder = useRuntimeDir()
expectNothingLeft()
const mesh = { mesh: 'mixed-entities', profile: 'wan' } as const

const CLIENT = new URL('fixtures/old-client.ts', import.meta.url)

test.each(oldestAndNewest(ALL_RELEASES))(
  'release %s calls, watches and lists entities by key, and observes their member',
  { timeout: INSTALL_MS },
  async (release) => {
    const build = await releasedBuild(release)
    const file = await releasedFixture(CLIENT, release)
    const node = async (...args: string[]): Promise<string> => await execute(process.execPath, args, folder.path)
    const greenroom = (...args: string[]): Promise<string> =>
      node(join(build, 'cli/index.ts'), ...args, '-m', mesh.mesh)
    await run(
      async () => {
        expect(JSON.parse(await node(file))).toEqual({
          results: [5, 7, 7],
          watched: [{ cents: 0 }, { cents: 5 }],
          listed: [{ key: 'ada', state: { cents: 7 } }],
          members: ['bank', 'released'],
          trees: 2,
          pid: process.pid,
        })
        expect(await greenroom('call', 'bank', 'account#deposit', '"ada"', '1')).toMatch(/^8$/m)
        for (const command of [['actors'], ['tree'], ['describe', 'bank'], ['top']])
          expect(await greenroom(...command)).toContain('bank')
        expect(await accounts.get('ada').run(statement)).toBe('ada has 8')
      },
      { ...mesh, name: 'bank', modules: [accounts] },
    )
  },
)
