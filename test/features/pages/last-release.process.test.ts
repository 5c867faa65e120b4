// Pages, instances and replicas of the last release, with those of this build.
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { describe, expect, test } from 'vitest'
import { groupMembers, invite, run } from '../../../index.ts'
import * as web from '../../../web/index.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { INSTALL_MS } from '../../support/installed.ts'
import { lastReleaseBuild, lastReleaseFixture } from '../../support/last-release.ts'
import { startProgram } from '../../support/program.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { fill, notes } from './fixtures/notes.ts'
import { CAN, captureLog, collect, openService, patiently } from './support.ts'

const folder = useRuntimeDir()
expectNothingLeft()

const MESH = { mesh: 'mixed', profile: 'lan', logLevel: 'error' } as const
const NUMBERS = Array.from({ length: 20 }, (_, n) => n)
const here = { act: async <T>(body: () => T | Promise<T>) => await body() }

/** Returns the saved edits. */
async function editAndWatch({ named }: typeof web, page: web.WebMesh, key: string): Promise<number[]> {
  const note = page.entity<{ edits: number[] }>('note', key)
  const [edit, refuse] = ['edit', 'refuse'].map((name) => named<(self: never, n: number) => number>(`note#${name}`))
  const watch = collect(note.watch())
  await expect.poll(() => watch.seen, patiently).toHaveLength(1)
  await Promise.all(NUMBERS.map((n) => note.run(edit!, n)))
  await expect(note.run(refuse!, 0)).rejects.toMatchObject({ cause: { message: 'that edit is not possible' } })
  const state = await note.read()
  await watch.until(state)
  return state.edits
}

describe('with the last release', { timeout: INSTALL_MS }, () => {
  test('its pages call and watch at this build, as users and as guests', async () => {
    const old = (await import(pathToFileURL(join(await lastReleaseBuild(), 'web/index.ts')).href)) as typeof web
    const main = async () => {
      await using site = await openService(here)
      using user = await old.joinMesh({ url: `${site.url}?user=ada` })
      using guest = await old.joinMesh(await invite(MESH.mesh, { can: CAN }))
      for (const [key, page] of Object.entries({ user, guest })) {
        // The page gets differences of so large a state.
        await notes.get(key).run(fill, Array(500).fill('an item'))
        expect(await editAndWatch(old, page, key)).toEqual(NUMBERS)
      }
    }
    await run(main, { ...MESH, modules: [notes], store: 'memory:', gateway: 'ws://127.0.0.1:0' })
  })

  test('a page of this build works at its instance, and at its replica behind a newer instance', async () => {
    using _log = captureLog()
    const program = await lastReleaseFixture(new URL('fixtures/notes-site.ts', import.meta.url))
    await run(async () => {
      const old = await startProgram(program, { args: [`sqlite:${join(folder.path, 'notes.db')}`], fromModules: true })
      const [, port, invitation] = (await old.waitForLine('port', 30_000)).split(' ')
      using atOld = await web.joinMesh({ url: `ws://127.0.0.1:${port}/mesh` })
      expect(await editAndWatch(web, atOld, 'at the old one')).toEqual(NUMBERS)
      using guest = await web.joinMesh(invitation!)
      expect(await editAndWatch(web, guest, 'as its guest')).toEqual(NUMBERS)

      await expect.poll(() => groupMembers('entity:note'), patiently).toHaveLength(1)
      await using site = await openService(here, {
        authenticate: () => ({ user: 'ada', can: [...CAN, 'call trip#*'] }),
      })
      using atNew = await site.join('ada')
      expect(await editAndWatch(web, atNew, 'at the new one')).toEqual(NUMBERS)
      // That release takes these errors for the application's own, by their stacks.
      const stumbled = atNew.entity('note', 'any').run(web.named<() => void>('note#stumble'))
      await expect(stumbled).rejects.toMatchObject({ cause: { code: 'INTERNAL_ERROR' } })
      for (const attempts of [1, 2]) {
        const trip = atNew.workflow('trip', String(attempts))
        await trip.start(attempts)
        await expect.poll(() => trip.read(), patiently).toMatchObject({ text: expect.stringContaining('has failed') })
      }
      old.kill('SIGTERM')
      await old.waitForExit()
    }, MESH)
  })
})
