// Releases before 0.4.0 cannot check a user. They must run none of a user's calls, and keep serving everyone else.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { describe, expect, test } from 'vitest'
import { groupMembers, invite, run, waitForActor } from '../../../index.ts'
import { joinMesh, named } from '../../../web/index.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { INSTALL_MS } from '../../support/installed.ts'
import { startProgram } from '../../support/program.ts'
import { type Release, releasedBuild, releasesBefore } from '../../support/released.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { enter, greet, halls, MESH } from './fixtures/mixed-rooms.ts'
import { collect, openService, patiently } from './support.ts'

const folder = useRuntimeDir()
expectNothingLeft()

const FIXTURE = new URL('fixtures/mixed-rooms.ts', import.meta.url)
const CAN = ['call hall#*', 'call door#*']
const TOO_OLD = 'old is too old to serve users'
const enterHall = named<typeof enter>('hall#enter')

const openSite = () =>
  openService({ act: async (body) => await body() }, { authenticate: () => ({ user: 'ada', can: CAN }) })

/** Starts the member `old` of a release, or `new` of this build. */
async function startMember(release?: Release): Promise<AsyncDisposable> {
  const name = release === undefined ? 'new' : 'old'
  const file = release === undefined ? FIXTURE : await writeFixtureFor(release)
  const member = await startProgram(file, {
    args: [name, `sqlite:${join(folder.path, 'halls.db')}`],
    fromModules: true,
  })
  await member.waitForLine('serving', 30_000)
  await waitForActor(name)
  return {
    async [Symbol.asyncDispose]() {
      member.kill('SIGTERM')
      await member.waitForExit()
    },
  }
}

async function writeFixtureFor(release: Release): Promise<string> {
  const file = join(folder.path, 'old.mts')
  const library = pathToFileURL(join(await releasedBuild(release), 'index.ts')).href
  writeFileSync(file, readFileSync(FIXTURE, 'utf8').replace('../../../../index.ts', library))
  return file
}

const untilMembers = (count: number) => expect.poll(() => groupMembers('entity:hall'), patiently).toHaveLength(count)

describe.each(releasesBefore('0.4.0'))('an actor of release %s', { timeout: INSTALL_MS }, (release) => {
  test('runs no function for a user', async () => {
    await run(async () => {
      await using _old = await startMember(release)
      await using site = await openSite()
      using ada = await site.join('ada')
      await expect(ada.portal('old').call('door#greet')).rejects.toThrow(TOO_OLD)
      expect(await (await waitForActor('old')).run(greet)).toBe(1)
    }, MESH)
  })
})

describe.each(['0.3.0'] as const)('a member of release %s', { timeout: INSTALL_MS }, (release) => {
  // Security: Reach a replica that is too old to check users
  test("serves no user by any route, and a newer member serves that user's keys", async () => {
    await run(async () => {
      await using _old = await startMember(release)
      await untilMembers(1)
      await using site = await openSite()
      using ada = await site.join('ada')
      const hall = ada.entity('hall', 'first')
      const routes = [
        () => hall.run(enterHall),
        () => hall.read(),
        () => hall.watch().next(),
        () => hall.presence().next(),
        () => Array.fromAsync(ada.portal('old').stream('hall#$list')),
      ]
      for (const route of routes) await expect(route()).rejects.toThrow(TOO_OLD)
      expect(await halls.get('first').read()).toEqual([])

      await using _new = await startMember()
      await untilMembers(2)
      const keys = Array.from({ length: 20 }, (_, n) => `hall ${n}`)
      const watches = keys.map((key) => collect(ada.entity('hall', key).watch()))
      const owners = new Set<string>()
      for (const [n, key] of keys.entries()) {
        expect(await ada.entity('hall', key).run(enterHall)).toBe('new')
        const owner = await halls.get(key).run(enter)
        owners.add(owner)
        await watches[n]!.until(['ada at new', `undefined at ${owner}`])
        await collect(ada.entity('hall', key).presence()).until(['ada'])
      }
      expect(owners).toEqual(new Set(['old', 'new']))
    }, MESH)
  })

  test("still serves an invited page's calls and watches", async () => {
    const main = async () => {
      await using _old = await startMember(release)
      await untilMembers(1)
      using page = await joinMesh(await invite(MESH.mesh, { can: CAN }))
      const watch = collect(page.entity('hall', 'first').watch())
      await page.entity('hall', 'first').run(enterHall)
      await watch.until(['undefined at old'])
    }
    await run(main, { ...MESH, gateway: 'ws://127.0.0.1:0' })
  })
})
