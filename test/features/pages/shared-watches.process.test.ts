import { randomBytes } from 'node:crypto'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { endSessions } from '../../../index.ts'
import { FrameStream } from '../../../rpc/wire/frame-stream.ts'
import { openTestMesh, type TestActor, type TestMesh } from '../../../testing/index.ts'
import { joinMesh } from '../../../web/index.ts'
import { watchLeftovers } from '../../support/expect-nothing-left.ts'
import { desk, draft, hanging, post, rooms, setMembers } from './fixtures/rooms.ts'
import { CAN, collect, openService, openValve, patiently } from './support.ts'

let mesh: TestMesh, north: TestActor, expectNothingLeft: () => Promise<void>

beforeEach(async () => {
  expectNothingLeft = watchLeftovers()
  mesh = await openTestMesh()
  north = await mesh.startActor('north', { modules: [rooms, desk] })
  await mesh.act(() => rooms.get('lobby').run(setMembers, ['ada', 'bob']))
})
afterEach(async () => {
  await mesh[Symbol.asyncDispose]()
  await expectNothingLeft()
})

test('more watches than a connection has streams share one, on which a change travels once', async () => {
  await using service = await openService(mesh, { maxBytesPerSecond: 2 ** 30 })
  using ada = await service.join('ada')
  const watches = Array.from({ length: 2_500 }, () => ada.entity('room', 'lobby').watch())
  await Promise.all(watches.map((watch) => watch.next()))
  const before = await north.portal.stats()
  const line = await mesh.actAs('bob', () => rooms.get('lobby').run(post, 'x'.repeat(2_000)))
  for (const watch of watches) expect((await watch.next()).value).toEqual({ lines: [line] })
  const after = await north.portal.stats()
  expect(after.functions.find(({ id }) => id === 'room#$watch')).toMatchObject({ inFlight: 2_500 })
  // One in each direction.
  expect(after.streams.open).toBe(2)
  expect(after.bytes.sent - before.bytes.sent).toBeLessThan(100 * line.length)
})

test('a page that does not read holds back nobody, and then skips to the newest view', async () => {
  await using service = await openService(mesh)
  await using valve = await openValve(service.port)
  using stuck = await joinMesh({ url: `${valve.url}?user=ada` })
  using quick = await service.join('ada')
  const [ofStuck, ofQuick] = [collect(stuck.entity('room', 'lobby').watch()), quick.entity('room', 'lobby').watch()]
  await Promise.all([ofStuck.until({ lines: [] }), ofQuick.next()])
  valve.shut()
  const drafts = Array.from({ length: 40 }, (_, n) => randomBytes(100_000).toString('hex') + n)
  for (const text of drafts) {
    await mesh.actAs('ada', () => rooms.get('lobby').run(draft, text))
    expect((await ofQuick.next()).value).toEqual({ lines: [], draft: text })
  }
  valve.open()
  await ofStuck.until({ lines: [], draft: drafts.at(-1) })
  expect(ofStuck.seen.length).toBeLessThan(10)
})

test('a gateway that does not read its feed holds back no other, and the member queues little for it', async () => {
  const changes = new ReadableStream({ start: (controller) => controller.enqueue([[1, 'lobby', 'ada']]) })
  await using unread = north.portal.stream('greenroom#entityFeed', 'room#$watch', changes)
  await unread[Symbol.asyncIterator]().next()
  const before = await north.portal.stats()
  const ofBob = await mesh.actAs('bob', () => collect(rooms.get('lobby').watch()))
  for (let n = 0; n < 60; n++) await mesh.actAs('ada', () => rooms.get('lobby').run(draft, String(n).padEnd(500_000)))
  await mesh.actAs('ada', () => rooms.get('lobby').run(post, 'done'))
  await ofBob.until({ lines: ['ada: done'] })
  expect((await north.portal.stats()).streams.itemsSent - before.streams.itemsSent).toBeLessThan(30)
})

test.each(['leave', 'die'] as const)('a watch and presence continue when their member has to %s', async (end) => {
  await using service = await openService(mesh)
  using ada = await service.join('ada')
  const lobby = ada.entity('room', 'lobby')
  const [states, users] = [collect(lobby.watch()), collect(lobby.presence())]
  await users.until(['ada'])
  await north[end]()
  await mesh.startActor('south', { modules: [rooms] })
  await mesh.actAs('bob', () => collect(rooms.get('lobby').watch()))
  await mesh.actAs('bob', () => rooms.get('lobby').run(post, 'back'))
  await states.until({ lines: ['bob: back'] })
  await users.until(['ada', 'bob'])
  expect(ada.status).toBe('connected')
})

test('a page that does not answer does not use up a drain', async () => {
  const web = await mesh.startActor('web')
  await using service = await openService(web)
  await using valve = await openValve(service.port)
  using _ada = await joinMesh({ url: `${valve.url}?user=ada` })
  valve.shut()
  expect(await web.portal.drainActor({ drainMs: 12_000 })).toMatchObject({ complete: true })
  valve.open()
})

test("a watch outlasts a reconnect at which its user's limit is taken", async () => {
  const reconnect = Promise.withResolvers<void>()
  let logins = 0
  const authenticate = async () => {
    logins += 1
    if (logins === 2) await reconnect.promise
    return { user: 'ada', can: CAN }
  }
  await using service = await openService(mesh, { authenticate, maxWatches: 1 })
  using ada = await service.join('ada')
  const states = collect(ada.entity('room', 'lobby').watch())
  await states.until({ lines: [] })
  await mesh.act(() => endSessions('ada'))
  await expect.poll(() => logins, patiently).toBe(2)
  using other = await service.join('ada')
  await other.entity('room', 'lobby').watch().next()
  reconnect.resolve()
  await expect(ada.entity('room', 'lobby').watch().next()).rejects.toMatchObject({ limit: 'USER_WATCHES' })
  other.close()
  await expect.poll(() => states.seen, patiently).toHaveLength(2)
})

test('a user who reconnects does not vanish from presence meanwhile', async () => {
  await using service = await openService(mesh)
  using ada = await service.join('ada')
  const states = collect(ada.entity('room', 'lobby').watch())
  await states.until({ lines: [] })
  const users = await mesh.act(() => collect(rooms.get('lobby').presence()))
  await users.until(['ada'])
  await mesh.act(() => endSessions('ada'))
  await expect.poll(() => states.seen, patiently).toHaveLength(2)
  expect(users.seen).toEqual([['ada']])
})

test('an instance that leaves sends idle pages away at once, and others when their calls have ended', async () => {
  const web = await mesh.startActor('web')
  await using service = await openService(web)
  using ada = await service.join('ada')
  using bob = await service.join('bob')
  await bob.entity('room', 'lobby').watch().next()
  const call = ada.portal('north').call('desk#hang', 'ada')
  await expect.poll(() => hanging.size, patiently).toBe(1)
  const leaving = web.leave()
  await expect.poll(() => [ada.status, bob.status], patiently).toEqual(['connected', 'reconnecting'])
  hanging.clear()
  await expect(call).resolves.toBeUndefined()
  await leaving
  expect(service.pages.connections).toBe(0)
})

test('a page whose watch takes no differences is told to reload, and gets no value', async () => {
  await using service = await openService(mesh)
  using ada = await service.join('ada')
  // oxlint-disable-next-line typescript/unbound-method -- it is called with the right `this` below
  const { send } = FrameStream.prototype
  using _page = vi.spyOn(FrameStream.prototype, 'send').mockImplementation(function (this: FrameStream, frame) {
    const isWatch = Array.isArray(frame) && frame[1] === 'room#$watch' && frame[3] === true
    return send.call(this, isWatch ? frame.slice(0, 3) : frame)
  })
  const watch = collect(ada.entity('room', 'lobby').watch())
  expect(await watch.ended).toMatchObject({
    code: 'RELEASE_TOO_OLD',
    message: expect.stringMatching(/^this page has a greenroom before .*upgrade it .*reload the page/),
  })
  expect(watch.seen).toEqual([])
})
