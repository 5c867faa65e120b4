import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import {
  currentUser,
  endSessions,
  entity,
  groupMembers,
  invite,
  NotGranted,
  type Self,
  waitForActor,
} from '../../../index.ts'
import { issueGrant, revokeGrant } from '../../../admin.ts'
import { CancelScope } from '../../../node/scopes/cancel-scope.ts'
import { CALL_BY_ID } from '../../../rpc/caller/portal.ts'
import { openTestMesh, type TestActor, type TestMesh } from '../../../testing/index.ts'
import { Connection } from '../../../web/connection.ts'
import { asUser } from '../../../web/handshake.ts'
import { named } from '../../../web/index.ts'
import { watchLeftovers } from '../../support/expect-nothing-left.ts'
import { desk, rooms, setMembers } from './fixtures/rooms.ts'
import { CAN, collect, openService, patiently } from './support.ts'

function sign(self: Self<string[]>, how: string): void {
  self.state.push(`${how}: ${self.user} ${currentUser()}`)
}
async function passOn(self: Self<string[]>): Promise<void> {
  await books.get('closed').run(sign, 'nested')
  self.send(books.get('closed'), sign, 'send')
  self.setTimer('later', 0, sign, 'timer')
  sign(self, 'call')
}
const books = entity(
  import.meta,
  'book',
  { sign, passOn },
  { initial: (): string[] => [], allow: ({ key }) => key === 'open' },
)

let mesh: TestMesh, north: TestActor, expectNothingLeft: () => Promise<void>

beforeAll(async () => {
  expectNothingLeft = watchLeftovers()
  mesh = await openTestMesh({ mesh: 'chat', profile: 'lan', gateway: true })
  north = await mesh.startActor('north', { modules: [books, desk] })
})
afterAll(async () => {
  await mesh[Symbol.asyncDispose]()
  await expectNothingLeft()
})

// Security: Call under another user's name
test('neither a page nor an invited guest can name a user', async () => {
  await using service = await openService(mesh, { authenticate: () => ({ user: 'eve', can: ['call *'] }) })
  // Below the page's portals, which would refuse these ids by themselves.
  const scope = new CancelScope()
  const eve = await Connection.open(`${service.url}?user=ada`, asUser('ada'), scope)
  onTestFinished(() => eve.close('the test is over'))
  const call = (id: string, ...args: unknown[]) => eve.call(id, args, scope)
  expect(await call('desk#whoAmI@name:north')).toBe('eve')
  await expect(call('desk#whoAmI#user=ada@name:north')).rejects.toThrow('a guest cannot')
  await expect(call('desk#whoAmI@name:north#user=ada')).rejects.toMatchObject({ code: 'NO_SUCH_ACTOR' })
  await expect(call('book#sign#user=ada', 'open', 'forged')).rejects.toThrow('a guest cannot')
  await expect(call('book#sign', { key: 'open', user: 'ada' }, 'forged')).rejects.toThrow("it has 'user'")
  await expect(call('greenroom#invoke@name:north', 'desk#whoAmI#user=ada', {})).rejects.toThrow(NotGranted)

  const guest = await mesh.startActor('guest', { join: await mesh.act(() => invite('chat', { can: 'call *' })) })
  await guest.act(async () => {
    const portal = await waitForActor('north')
    await expect(portal[CALL_BY_ID]('desk#whoAmI#user=ada', [])).rejects.toThrow('a guest cannot')
    await expect(portal[CALL_BY_ID]('greenroom#invoke', ['desk#whoAmI#user=ada', {}])).rejects.toThrow(NotGranted)
  })
})

test("a function's own calls, sends and timers have the service's authority, and no user", async () => {
  await using service = await openService(north, { authenticate: () => ({ user: 'ada', can: ['call book#passOn'] }) })
  using ada = await service.join('ada')
  await ada.entity('book', 'open').run(named<typeof passOn>('book#passOn'))
  const read = (key: string) => mesh.act(() => books.get(key).read())
  await expect.poll(() => read('open'), patiently).toEqual(['call: ada ada', 'timer: undefined undefined'])
  await expect
    .poll(() => read('closed'), patiently)
    .toEqual(['nested: undefined undefined', 'send: undefined undefined'])
})

// Security: Learn about the mesh through a user's page
test('a user sees only the actors that they may call, without addresses or tags', async () => {
  await mesh.startActor('vault', { modules: [rooms], tags: ['rack-7'] })
  await mesh.startActor('helper', { modules: [desk], tags: ['rack-8'] })
  await using service = await openService(mesh, { authenticate: () => ({ user: 'eve', can: ['call desk#whoAmI'] }) })
  using eve = await service.join('eve')
  const actors = await eve.actors()
  expect(actors.map(({ name }) => name)).toEqual(['north', 'helper'])
  expect(JSON.stringify(actors)).not.toMatch(/rack-|memory|book/)
  expect(await eve.portal('north').describe()).toEqual([{ id: 'desk#whoAmI', kind: 'value' }])
  await expect(eve.portal('vault').call('desk#whoAmI')).rejects.toMatchObject({ code: 'NO_SUCH_ACTOR' })
})

test("under grants, an instance needs its users' rights, and loses their watches with them", async () => {
  await using guarded = await openTestMesh({ mesh: 'guarded', profile: 'lan', logLevel: 'silent' })
  const member = await guarded.startActor('member', { modules: [rooms], grants: 'required' })
  const web = await guarded.startActor('web', { grants: 'required' })
  await member.act(() => rooms.get('lobby').run(setMembers, ['ada']))
  await using service = await openService(web)
  using ada = await service.join('ada')
  const lobby = ada.entity('room', 'lobby')
  await expect(lobby.read()).rejects.toThrow("the gateway lacks the right 'call room#$read'")
  await expect(lobby.watch().next()).rejects.toThrow("the gateway lacks the right 'call room#$watch'")

  const grant = await member.act(() => issueGrant({ to: web.id, can: CAN }))
  expect(await lobby.read()).toEqual({ lines: [] })
  const watch = collect(lobby.watch())
  await watch.until({ lines: [] })
  await member.act(() => revokeGrant(grant.id))
  expect(await watch.ended).toBeInstanceOf(NotGranted)

  await expect.poll(() => guarded.act(() => groupMembers('greenroom:pages')), patiently).toHaveLength(1)
  await expect(guarded.act(() => endSessions('ada'))).rejects.toMatchObject({ code: 'SESSIONS_NOT_ENDED' })
  expect(service.pages.connections).toBe(1)
})
