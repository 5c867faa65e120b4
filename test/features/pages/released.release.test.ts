// Releases before 0.4.0 cannot check a user. They must run none of a user's calls, and keep serving everyone else.
import { describe, expect, test } from 'vitest'
import { invite, run, waitForActor } from '../../../index.ts'
import { joinMesh } from '../../../web/index.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { INSTALL_MS } from '../../support/installed.ts'
import { oldestAndNewest, releasesBefore } from '../../support/released.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { greet, MESH } from './fixtures/mixed-rooms.ts'
import { CAN, enterHall, openSite, startMember, TOO_OLD, untilMembers } from './mixed-members.ts'
import { collect, patiently } from './support.ts'

const folder = useRuntimeDir()
expectNothingLeft()

describe.each(oldestAndNewest(releasesBefore('0.4.0')))(
  'an actor of release %s',
  { timeout: INSTALL_MS },
  (release) => {
    test('runs no function for a user', async () => {
      await run(async () => {
        await using _old = await startMember(folder.path, release)
        await using site = await openSite()
        using ada = await site.join('ada')
        await expect(ada.portal('old').call('door#greet')).rejects.toThrow(TOO_OLD)
        expect(await (await waitForActor('old')).run(greet)).toBe(1)
      }, MESH)
    })
  },
)

describe.each(['0.3.0'] as const)('a member of release %s', { timeout: INSTALL_MS }, (release) => {
  test("still serves an invited page's calls and watches, and leaves its queries to a new one", async () => {
    const main = async () => {
      await using _old = await startMember(folder.path, release)
      await untilMembers(1)
      using page = await joinMesh(await invite(MESH.mesh, { can: CAN }))
      const watch = collect(page.entity('hall', 'first').watch())
      await page.entity('hall', 'first').run(enterHall)
      await watch.until(['undefined at old'])

      const tooOld = { code: 'NOT_EXPOSED', message: expect.stringMatching(/^old .*upgrade/) }
      await expect(page.entities('hall').count()).rejects.toMatchObject(tooOld)
      await using _new = await startMember(folder.path)
      await expect.poll(() => page.entities('hall').count(), patiently).toBe(1)
    }
    await run(main, { ...MESH, gateway: 'ws://127.0.0.1:0' })
  })
})
