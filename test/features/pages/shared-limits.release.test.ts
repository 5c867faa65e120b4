import { expect, test } from 'vitest'
import { topic } from '../../../index.ts'
import { openTestMesh } from '../../../testing/index.ts'
import { desk, draft, rooms, setMembers } from './fixtures/rooms.ts'
import { openService } from './support.ts'

test("users' streams leave room for watches and for the service", async () => {
  await using mesh = await openTestMesh()
  const north = await mesh.startActor('north', { modules: [rooms, desk] })
  await mesh.act(() => rooms.get('lobby').run(setMembers, ['ada']))
  await using service = await openService(mesh, { maxCalls: 4_000 })
  using eve = await service.join('eve')
  using ada = await service.join('ada')
  const open = (page = eve) => page.portal('north').stream('desk#holdStream')[Symbol.asyncIterator]().next()
  await Promise.all(Array.from({ length: 1_536 }, (_, n) => open(n % 2 === 0 ? eve : ada)))
  await expect(open()).rejects.toMatchObject({ limit: 'MAX_USERS_STREAMS' })
  expect((await ada.entity('room', 'lobby').watch().next()).value).toEqual({ lines: [] })
  expect(await Array.fromAsync(north.portal.stream('desk#whoStreams'))).toEqual([undefined])
})

test("pages' subscriptions do not count against the service's own", async () => {
  await using mesh = await openTestMesh()
  await mesh.act(() => Promise.all(Array.from({ length: 10_000 }, () => topic('news').subscribe())))
  await using service = await openService(mesh, { authenticate: () => ({ user: 'ada', can: ['subscribe news'] }) })
  using ada = await service.join('ada')
  const news = await ada.topic('news').subscribe()
  await mesh.act(() => topic('news').publish('hello'))
  expect((await news.next()).value).toBe('hello')
})

test("a user's unread lists hold back only their own", async () => {
  await using mesh = await openTestMesh({ modules: [rooms] })
  for (let n = 0; n < 80; n++) {
    await mesh.act(() => rooms.get(`room ${n}`).run(setMembers, ['ada', 'eve']))
    await mesh.actAs('eve', () => rooms.get(`room ${n}`).run(draft, 'x'.repeat(500_000)))
  }
  await using service = await openService(mesh)
  using eve = await service.join('eve')
  using ada = await service.join('ada')
  const open = () => eve.portal('test').stream('room#$list')[Symbol.asyncIterator]()
  const unread = [open(), open()]
  await Promise.all(unread.map((list) => list.next()))
  const third = open().next()
  const ofAda = Array.fromAsync(ada.portal('test').stream('room#$list'))
  expect(await Promise.race([third, ofAda])).toHaveLength(80)
  await unread[0]!.return!()
  expect((await third).value).toMatchObject({ key: 'room 0' })
})
