import dns from 'node:dns'
import { once } from 'node:events'
import { get, type IncomingMessage } from 'node:http'
import { type AddressInfo, isIP } from 'node:net'
import Fastify from 'fastify'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { WebSocket, WebSocketServer } from 'ws'
import { acceptPages, endSessions, type PageLogin, topic } from '../../../index.ts'
import { openTestMesh, type TestMesh } from '../../../testing/index.ts'
import { joinMesh, type WebMesh } from '../../../web/index.ts'
import { watchLeftovers } from '../../support/expect-nothing-left.ts'
import { SECOND_LOOPBACK } from '../../support/loopback.ts'
import { desk, hanging, post, rooms, setMembers } from './fixtures/rooms.ts'
import { CAN, captureLog, collect, openService, patiently } from './support.ts'

let mesh: TestMesh, expectNothingLeft: () => Promise<void>

beforeAll(async () => {
  expectNothingLeft = watchLeftovers()
  mesh = await openTestMesh({ modules: [rooms, desk] })
  await mesh.act(() => rooms.get('lobby').run(setMembers, ['ada', 'bob']))
})
afterAll(async () => {
  await mesh[Symbol.asyncDispose]()
  await expectNothingLeft()
})

/** The first message of a WebSocket, or why it was not opened. */
async function greetingOf(url: string, headers: Record<string, string> = {}): Promise<string> {
  const socket = new WebSocket(url, { headers })
  try {
    return String((await once(socket, 'message'))[0])
  } catch (error) {
    return (error as Error).message
  } finally {
    socket.terminate()
  }
}

// Security: Use a user's cookie from another site
test.each([
  [{ origin: 'https://other.example' }],
  [{ origin: 'https://chat.example.other.example' }],
  [{ origin: 'https://blog.chat.example' }],
  [{ origin: 'https://chat.example:8443' }],
  [{ origin: 'null' }],
  [{ origin: 'http://localhost:5174' }],
  [{ origin: 'http://chat.example', 'x-forwarded-proto': 'https' }],
])('a page with %o is refused before authenticate is asked', async (headers) => {
  using log = captureLog()
  const authenticate = vi.fn<() => PageLogin>()
  await using service = await openService(mesh, { authenticate, origins: ['http://localhost:5173'] })
  expect(await greetingOf(service.url, { host: 'chat.example', ...headers })).toContain('403')
  expect(authenticate).not.toHaveBeenCalled()
  expect(log.text()).toContain("add it to the 'origins' of acceptPages")
})

test.each([
  [{ origin: 'https://chat.example', host: 'chat.example' }],
  [{ origin: 'https://chat.example', host: 'Chat.Example:443' }],
  [{ origin: 'http://[::1]:3000', host: '[::1]:3000' }],
  [{ origin: 'https://chat.example', 'x-forwarded-host': 'chat.example, inner', 'x-forwarded-proto': 'https' }],
  [{ origin: 'https://app.example' }],
  [{ origin: 'capacitor://localhost' }],
])('a page with %o is accepted', async (headers) => {
  await using service = await openService(mesh, { origins: ['https://App.example:443/', 'capacitor://localhost'] })
  expect(await greetingOf(`${service.url}?user=ada`, headers)).toContain('welcome')
})

// Security: Go on after a session has expired
test('an expiry cancels the calls of a page, which then needs a login', async () => {
  const expires = Date.now() + 3_600_000
  await using service = await openService(mesh, { authenticate: () => ({ user: 'ada', can: CAN, expires }) })
  using ada = await service.join('ada')
  expect(ada.expires).toBe(expires)
  const watch = collect(ada.entity('room', 'lobby').watch())
  const call = ada.portal('test').call('desk#hang', 'expiring')
  await expect.poll(() => [hanging.size, watch.seen.length], patiently).toEqual([1, 1])

  using _clock = vi.spyOn(Date, 'now').mockReturnValue(expires)
  await expect(call).rejects.toMatchObject({ name: 'ActorDied' })
  expect(await watch.ended).toMatchObject({ code: 'LOGIN_REFUSED' })
  expect([ada.status, hanging.size]).toEqual(['closed', 0])
})

test('a page whose login was renewed lives through the expiry, and takes its new rights', async () => {
  const logins: PageLogin[] = [
    { user: 'ada', can: ['call room#$watch'], expires: new Date(Date.now() + 1_000) },
    { user: 'ada', can: CAN },
  ]
  await mesh.act(() => rooms.get('renewed').run(setMembers, ['ada']))
  await using service = await openService(mesh, { authenticate: () => logins.shift() })
  using ada = await service.join('ada')
  const watch = collect(ada.entity('room', 'renewed').watch())
  await expect.poll(() => ada.can, patiently).toEqual(CAN)
  await mesh.actAs('ada', () => rooms.get('renewed').run(post, 'still here'))
  await watch.until({ lines: ['ada: still here'] })
  expect(await ada.portal('test').call('desk#whoAmI')).toBe('ada')
})

test("a page's waiting calls are not made for another user who has logged in since", async () => {
  let user = 'ada'
  await using service = await openService(mesh, { authenticate: () => ({ user, can: CAN }) })
  using page = await service.join('ada')
  user = 'bob'
  const disconnected = new Promise((resolve) => page.onStatus(resolve))
  await mesh.act(() => endSessions('ada'))
  await disconnected
  await expect(page.portal('test').call('desk#whoAmI')).rejects.toMatchObject({ code: 'LOGIN_REFUSED' })
})

/** Moves the wall clock, which goes on running. */
function skippingClock() {
  const { now } = Date
  let skippedMs = 0
  const spy = vi.spyOn(Date, 'now').mockImplementation(() => now() + skippedMs)
  return {
    skip(seconds: number): void {
      skippedMs += seconds * 1_000
    },
    [Symbol.dispose]: () => spy.mockRestore(),
  }
}

// Security: Go on after a logout
test('a page loses its rights after a logout, also if a session library has cached them on the request', async () => {
  let login: PageLogin | undefined = { user: 'ada', can: CAN }
  const authenticate = (request: IncomingMessage & { session?: PageLogin | undefined }) => {
    request.session ??= login
    return request.session
  }
  await using service = await openService(mesh, { authenticate })
  using ada = await service.join('ada')
  const watch = collect(ada.entity('room', 'lobby').watch())
  using clock = skippingClock()
  login = undefined
  clock.skip(240)
  expect(await watch.ended).toMatchObject({ code: 'LOGIN_REFUSED' })
})

test('a busy page keeps only its running calls five minutes after a logout', async () => {
  let login: PageLogin | undefined = { user: 'ada', can: [...CAN, 'subscribe news'] }
  await mesh.act(() => rooms.get('left').run(setMembers, ['ada']))
  await using service = await openService(mesh, { authenticate: () => login })
  using ada = await service.join('ada')
  const portal = ada.portal('test')
  const [call, endless] = ['last', 'endless'].map((tag) =>
    portal.call('desk#hang', tag).catch((error: unknown) => error),
  )
  const stream = collect(portal.stream('desk#holdStream'))
  const [watch, news] = [collect(ada.entity('room', 'left').watch()), collect(await ada.topic('news').subscribe())]
  await expect.poll(() => [hanging.size, stream.seen.length, watch.seen.length], patiently).toEqual([2, 1, 1])
  await portal.call('desk#whoAmI')

  using clock = skippingClock()
  login = undefined
  clock.skip(295)
  expect(await stream.ended).toBeInstanceOf(Error)
  await expect(portal.call('desk#whoAmI')).rejects.toMatchObject({ name: 'ActorDied', mayHaveRun: false })
  await mesh.actAs('ada', () => rooms.get('left').run(post, 'too late'))
  await mesh.act(() => topic('news').publish('too late'))
  hanging.delete('last')
  expect(await call).toBeUndefined()

  clock.skip(600)
  expect(await endless).toMatchObject({ name: 'ActorDied', mayHaveRun: true })
  expect(await watch.ended).toMatchObject({ code: 'LOGIN_REFUSED' })
  expect([watch.seen.length, news.seen]).toEqual([1, []])
})

test('a page with one-time tokens finishes its calls, and reconnects with a fresh one', async () => {
  const tokens = new Set<string>()
  const authenticate = vi.fn<(request: IncomingMessage) => PageLogin | undefined>((request) =>
    tokens.delete(request.url!.split('?')[1]!) ? { user: 'ada', can: CAN } : undefined,
  )
  await using service = await openService(mesh, { authenticate })
  const url = (): string => {
    const token = crypto.randomUUID()
    tokens.add(token)
    return `${service.url}?${token}`
  }
  using ada = await joinMesh({ url })
  const call = ada.portal('test').call('desk#hang', 'slow')
  await expect.poll(() => hanging.size, patiently).toBe(1)
  using clock = skippingClock()
  clock.skip(240)
  await expect.poll(() => authenticate.mock.calls, patiently).toHaveLength(2)
  expect(await ada.portal('test').call('desk#whoAmI')).toBe('ada')
  hanging.delete('slow')
  await call
  await expect.poll(() => authenticate.mock.calls, patiently).toHaveLength(3)
  expect(await ada.portal('test').call('desk#whoAmI')).toBe('ada')
})

test('a check that accepts or throws drops nobody, and one with other rights makes the page take them', async () => {
  using log = captureLog()
  const authenticate = vi.fn<() => PageLogin>().mockReturnValue({ user: 'ada', can: CAN })
  await using service = await openService(mesh, { authenticate })
  using ada = await service.join('ada')
  const statuses: string[] = []
  ada.onStatus((status) => statuses.push(status))
  using clock = skippingClock()
  const checkAfter = async (seconds: number): Promise<void> => {
    authenticate.mockClear()
    clock.skip(seconds)
    await expect.poll(() => authenticate.mock.calls.length, patiently).toBeGreaterThan(0)
  }
  authenticate.mockRejectedValue(new Error('the database is down'))
  for (const seconds of [240, 3_600]) await checkAfter(seconds)
  authenticate.mockReturnValue({ user: 'ada', can: CAN.toReversed() })
  for (const seconds of [10, 240]) await checkAfter(seconds)
  expect([await ada.portal('test').call('desk#whoAmI'), statuses]).toEqual(['ada', []])
  expect(log.text()).toContain('the database is down')

  authenticate.mockReturnValue({ user: 'ada', can: [] })
  await checkAfter(240)
  await expect.poll(() => ada.can, patiently).toEqual([])
})

test('a login that ends while authenticate reads it is not accepted', async () => {
  const [hasRead, mayReturn] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  let login: PageLogin | undefined = { user: 'ada', can: CAN }
  const authenticate = async () => {
    const found = login
    hasRead.resolve()
    await mayReturn.promise
    return found
  }
  await using service = await openService(mesh, { authenticate })
  const joining = service.join('ada')
  await hasRead.promise
  login = undefined
  await mesh.act(() => endSessions('ada'))
  mayReturn.resolve()
  await expect(joining).rejects.toMatchObject({ code: 'LOGIN_REFUSED' })
})

test('a page tries again while authenticate fails', async () => {
  using _log = captureLog()
  const authenticate = vi.fn<() => PageLogin>().mockReturnValue({ user: 'ada', can: CAN })
  await using service = await openService(mesh, { authenticate })
  using ada = await service.join('ada')
  authenticate.mockRejectedValueOnce(new Error('the database is down'))
  await mesh.act(() => endSessions('ada'))
  await expect.poll(() => authenticate.mock.calls, patiently).toHaveLength(3)
  expect(await ada.portal('test').call('desk#whoAmI')).toBe('ada')
})

test.each<[string, () => unknown]>([
  ['secret-host refused', () => Promise.reject(new Error('secret-host refused'))],
  ['both parts of { user', () => true],
  ['convert it with String()', () => ({ user: 17, can: CAN })],
  ['an object: give its id', () => ({ user: { password: 'x' }, can: CAN })],
  ['begins with call, publish or subscribe', () => ({ user: 'ada', can: ['all'] })],
  ['makes a right a wildcard', () => ({ user: '*', can: ['subscribe inbox.*'] })],
  ["a token's exp * 1000", () => ({ user: 'ada', can: CAN, expires: Math.round(Date.now() / 1_000) })],
])('a faulty authenticate refuses the page, and only the log says: %s', async (cause, authenticate) => {
  using log = captureLog()
  await using service = await openService(mesh, { authenticate: authenticate as () => undefined })
  await expect(service.join('ada')).rejects.toMatchObject({
    code: 'GATEWAY_BUSY',
    message: expect.not.stringContaining(cause),
  })
  expect(log.text()).toContain(cause)
})

// Security: Evade limits with more pages
test("limits count all pages of a user together, and leave other users' alone", async () => {
  await using service = await openService(mesh, { maxConnections: 2, maxWatches: 2 })
  const firstView = async (page: WebMesh) => (await page.entity('room', 'lobby').watch().next()).value
  using phone = await service.join('ada')
  using laptop = await service.join('ada')
  await expect(service.join('ada')).rejects.toThrow('this user has 2 pages open')
  for (const page of [phone, laptop]) await firstView(page)
  await expect(firstView(phone)).rejects.toMatchObject({ limit: 'USER_WATCHES' })

  using bob = await service.join('bob')
  expect(await firstView(bob)).toEqual({ lines: [] })
  laptop.close()
  await expect.poll(() => firstView(phone), patiently).toEqual({ lines: [] })
})

test("a server's own WebSockets and requests are left alone, and its path is free again after close", async () => {
  await using service = await openService(mesh)
  expect(await greetingOf(service.url.replace('/mesh', '/own'))).toBe('Unexpected server response: 200')
  const offer = { connection: 'upgrade', upgrade: 'h2c' }
  const [response] = await once(get(`http://127.0.0.1:${service.port}/`, { headers: offer }), 'response')
  expect((response as IncomingMessage).resume().statusCode).toBe(200)

  new WebSocketServer({ server: service.server }).on('connection', (socket) => socket.send('own'))
  expect(await greetingOf(service.url.replace('/mesh', '/own'))).toBe('own')
  expect(await greetingOf(`${service.url}?user=ada`)).toContain('welcome')
  const again = mesh.act(() => acceptPages(service.server, { authenticate: () => undefined }))
  await expect(again).rejects.toThrow('accepts pages at /mesh already')
  await service.pages.close()
  expect(await greetingOf(service.url)).toBe('own')
})

test("a server's close does not wait for ever for its pages", async () => {
  await using service = await openService(mesh)
  using ada = await service.join('ada')
  await ada.entity('room', 'lobby').watch().next()
  await service.server[Symbol.asyncDispose]()
  await expect.poll(() => ada.status, patiently).toBe('reconnecting')
})

test("pages connect at both of Fastify's addresses for localhost, also if they are accepted after listen", async () => {
  const addresses = ['127.0.0.1', SECOND_LOOPBACK].map((address) => ({ address, family: isIP(address) }))
  const { lookup } = dns
  using _lookup = vi
    .spyOn(dns, 'lookup')
    .mockImplementation(((host: string, options: dns.LookupAllOptions, done: never) =>
      host === 'localhost' && options.all
        ? process.nextTick(done, null, addresses)
        : lookup(host, options, done)) as never)
  await using app = Fastify()
  const own = new WebSocketServer({ noServer: true })
  app.server.on('upgrade', (request, socket, head) =>
    own.handleUpgrade(request, socket, head, (one) => one.send('own')),
  )
  await app.listen({ port: 0 })
  await using _pages = await mesh.act(() => acceptPages(app.server, { authenticate: () => ({ user: 'ada', can: [] }) }))
  expect(app.addresses()).toHaveLength(2)
  for (const { address, port } of app.addresses() as AddressInfo[]) {
    const host = isIP(address) === 6 ? `[${address}]` : address
    expect(await greetingOf(`ws://${host}:${port}/mesh`)).toContain('welcome')
    expect(await greetingOf(`ws://${host}:${port}/own`)).toBe('own')
  }
})
