// Releases before 0.4.0 cannot check a user. They must run none of a user's calls, and keep serving everyone else.
import { describe, expect, test } from 'vitest'
import { run } from '../../../index.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { INSTALL_MS } from '../../support/installed.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { enter, halls, MESH } from './fixtures/mixed-rooms.ts'
import { enterHall, openSite, startMember, TOO_OLD, untilMembers } from './mixed-members.ts'
import { collect } from './support.ts'

const folder = useRuntimeDir()
expectNothingLeft()

describe.each(['0.3.0'] as const)('a member of release %s', { timeout: INSTALL_MS }, (release) => {
  // Security: Reach a replica that is too old to check users
  test("serves no user by any route, and a newer member serves that user's keys", async () => {
    await run(async () => {
      await using _old = await startMember(folder.path, release)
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

      await using _new = await startMember(folder.path)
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
})
