import { afterAll, beforeAll, expect, test } from 'vitest'
import { endSessions, groupMembers, invite, NotGranted, topic, waitForActor } from '../../../index.ts'
import { openTestMesh, type TestActor, type TestMesh } from '../../../testing/index.ts'
import { joinMesh, named } from '../../../web/index.ts'
import { watchLeftovers } from '../../support/expect-nothing-left.ts'
import * as Rooms from './fixtures/rooms.ts'
import { desk, hanging, rooms, setMembers } from './fixtures/rooms.ts'
import { CAN, collect, openService, patiently, userOf } from './support.ts'

const post = named<typeof Rooms.post>('room#post')
const draft = named<typeof Rooms.draft>('room#draft')

let mesh: TestMesh, north: TestActor, expectNothingLeft: () => Promise<void>

beforeAll(async () => {
  expectNothingLeft = watchLeftovers()
  mesh = await openTestMesh({ mesh: 'chat', profile: 'lan', gateway: true })
  north = await mesh.startActor('north', { modules: [rooms, desk], tags: ['rack-7'] })
  await mesh.startActor('south', { modules: [rooms] })
})
afterAll(async () => {
  await mesh[Symbol.asyncDispose]()
  await expectNothingLeft()
})

const admit = (key: string, ...users: string[]) => mesh.act(() => rooms.get(key).run(setMembers, users))

test('each user watches their own view, at any instance, until they are removed', async () => {
  await using one = await openService(mesh)
  await using other = await openService(north)
  using ada = await one.join('ada')
  using bob = await other.join('bob')
  await admit('lobby', 'ada', 'bob')
  const [ofAda, ofBob] = [collect(ada.entity('room', 'lobby').watch()), collect(bob.entity('room', 'lobby').watch())]
  await ofBob.until({ lines: [] })
  await ada.entity('room', 'lobby').run(draft, 'private')
  await ofAda.until({ lines: [], draft: 'private' })
  await bob.entity('room', 'lobby').run(post, 'hi')
  await ofBob.until({ lines: ['bob: hi'] })
  await admit('lobby', 'ada')
  expect(await ofBob.ended).toBeInstanceOf(NotGranted)
  expect(ofBob.seen).toHaveLength(2)
  await expect(bob.entity('room', 'lobby').run(post, 'again')).rejects.toThrow(NotGranted)
  await expect(bob.entity('room', 'lobby').read()).rejects.toThrow(NotGranted)
  expect(await ada.entity('room', 'lobby').read()).toEqual({ lines: ['bob: hi'], draft: 'private' })
})

test('a list has the views of the keys that the user may list, beyond pages that have none', async () => {
  await Promise.all(
    Array.from({ length: 1_100 }, (_, n) => admit(`list/${1_000 + n}`, n % 1_050 === 0 ? 'ada' : 'bob')),
  )
  await using service = await openService(mesh)
  using ada = await service.join('ada')
  expect(await Array.fromAsync(ada.portal('north').stream('room#$list', { prefix: 'list/' }))).toEqual([
    { key: 'list/1000', state: { lines: [] } },
    { key: 'list/2050', state: { lines: [] } },
  ])
})

test.each(['ada', 'zoë #user=x@name:y%', 'a#portals'])(
  'a function, a stream and a context know that %s calls',
  async (user) => {
    await using service = await openService(mesh)
    using page = await service.join(user)
    const portal = page.portal('north')
    expect(page).toMatchObject({ name: 'chat', user, can: CAN, expires: Infinity })
    expect(await portal.call('desk#whoAmI')).toBe(user)
    expect(await portal.call('desk#whoAmI', new Uint8Array(3_000_000))).toBe(user)
    expect(await Array.fromAsync(portal.stream('desk#whoStreams'))).toEqual([user])
    await using context = await portal.openContext(named<typeof Rooms.whoTalks>('desk#whoTalks'))
    expect(context.started).toBe(user)
    expect(await north.portal.run(Rooms.whoAmI)).toBeUndefined()
  },
)

test('pages, actors and guests follow who watches a key, across instances', async () => {
  await using one = await openService(mesh)
  await using other = await openService(north)
  await admit('hall', 'ada', 'bob')
  using ada = await one.join('ada')
  using eve = await one.join('eve')
  const tabs = [await one.join('bob'), await other.join('bob')]
  const guest = await mesh.startActor('guest', { join: await mesh.act(() => invite('chat', { can: CAN })) })
  const follow = () => collect(rooms.get('hall').presence())
  const followers = [collect(ada.entity('room', 'hall').presence()), await mesh.act(follow), await guest.act(follow)]
  const untilPresent = (...users: string[]) => Promise.all(followers.map(({ until }) => until(users)))
  await untilPresent()
  for (const page of [eve, ...tabs]) collect(page.entity('room', 'hall').watch())
  await untilPresent('bob')
  tabs[0]!.close()
  collect(ada.entity('room', 'hall').watch())
  await untilPresent('ada', 'bob')
  tabs[1]!.close()
  await untilPresent('ada')
  await expect(eve.entity('room', 'hall').presence().next()).rejects.toThrow(NotGranted)
  expect(await guest.act(async () => (await waitForActor('north')).run(Rooms.whoAmI))).toBeUndefined()
})

test('a page without a login is refused', async () => {
  await using service = await openService(mesh)
  await expect(joinMesh({ url: service.url })).rejects.toMatchObject({ code: 'LOGIN_REFUSED' })
})

// Security: Go on after a logout
test('endSessions cancels the calls of one user at every instance, whose pages then need a login', async () => {
  const loggedIn = new Set(['ada', 'bob'])
  const authenticate = (request: Parameters<typeof userOf>[0]) =>
    loggedIn.has(userOf(request)!) ? { user: userOf(request)!, can: CAN } : undefined
  await using one = await openService(mesh, { authenticate })
  await using other = await openService(north, { authenticate })
  await expect.poll(() => mesh.act(() => groupMembers('greenroom:pages')), patiently).toHaveLength(2)
  using phone = await one.join('ada')
  using laptop = await other.join('ada')
  using bob = await other.join('bob')
  const call = laptop
    .portal('north')
    .call('desk#hang', 'ada')
    .catch((error: unknown) => error)
  await expect.poll(() => hanging.size, patiently).toBe(1)
  loggedIn.delete('ada')
  expect(await mesh.act(() => endSessions('ada'))).toBe(2)
  await expect.poll(() => [phone.status, laptop.status, hanging.size], patiently).toEqual(['closed', 'closed', 0])
  expect(await call).toMatchObject({ name: 'ActorDied' })
  await expect(phone.entity('room', 'lobby').watch().next()).rejects.toMatchObject({ code: 'LOGIN_REFUSED' })
  expect(await bob.portal('north').call('desk#whoAmI')).toBe('bob')
})

test("endSessions reaches every instance from the user's own call, and for many users at once", async () => {
  const west = await mesh.startActor('west')
  await using one = await openService(north)
  await using other = await openService(west)
  await expect
    .poll(() => north.act(() => groupMembers('greenroom:pages').map(({ name }) => name)), patiently)
    .toContain('west')
  using phone = await one.join('ada')
  using laptop = await other.join('ada')
  const disconnected = new Promise((resolve) => laptop.onStatus(resolve))
  await expect(phone.portal('north').call('desk#logOut')).rejects.toMatchObject({ name: 'ActorDied' })
  expect(await disconnected).toBe('reconnecting')
  const team = Array.from({ length: 300 }, (_, n) => `user ${n}`)
  expect(await north.act(() => Promise.all(team.map(endSessions)))).toEqual(team.map(() => 0))
})

test('topics are granted by name', async () => {
  await using service = await openService(mesh, { authenticate: () => ({ user: 'ada', can: ['subscribe inbox.ada'] }) })
  using ada = await service.join('ada')
  const inbox = await ada.topic('inbox.ada').subscribe()
  await north.act(() => topic('inbox.ada').publish('mail'))
  expect((await inbox.next()).value).toBe('mail')
  await expect(ada.topic('inbox.bob').subscribe()).rejects.toThrow(NotGranted)
  await expect(ada.topic('inbox.ada').publish('forged')).rejects.toThrow("add it to the 'can'")
  await expect(ada.entity('room', 'lobby').watch().next()).rejects.toMatchObject({ right: 'call room#$watch' })
})

test("a reconnect is a gap in a page's topic, after the messages that came before it", async () => {
  await using service = await openService(mesh, { authenticate: () => ({ user: 'ada', can: ['subscribe news'] }) })
  using ada = await service.join('ada')
  const news = ada.topic('news')
  const resumed = Promise.withResolvers<void>()
  await using plain = await news.subscribe()
  await using told = await news.subscribe({ onResubscribe: resumed.resolve })
  await north.act(() => topic('news').publish('before'))
  expect([(await plain.next()).value, (await told.next()).value]).toEqual(['before', 'before'])
  await mesh.act(() => endSessions('ada'))
  await expect(plain.next()).rejects.toMatchObject({ code: 'LAGGED', missed: Infinity })
  await resumed.promise
  await north.act(() => topic('news').publish('after'))
  expect([(await plain.next()).value, (await told.next()).value]).toEqual(['after', 'after'])
})

test('a view of the largest state reaches a page', async () => {
  await using service = await openService(mesh)
  using ada = await service.join('ada')
  await admit('archive', 'ada')
  const watch = collect(ada.entity('room', 'archive').watch())
  const text = 'x'.repeat(1024 * 1024 - 100)
  await ada.entity('room', 'archive').run(draft, text)
  await watch.until({ lines: [], draft: text })
})
