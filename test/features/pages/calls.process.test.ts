// The order of a page's calls, what its watches show of them, and how they wait.
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest'
import { MAX_UNCLAIMED_STREAMS } from '../../../rpc/streams/stream-arrivals.ts'
import { openTestMesh, type TestMesh } from '../../../testing/index.ts'
import { joinMesh, named, type WebMesh } from '../../../web/index.ts'
import { watchLeftovers } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'
import { gate, notes } from './fixtures/notes.ts'
import { desk, hanging, type whoTalks } from './fixtures/rooms.ts'
import { openLink } from './link.ts'
import { CAN, collect, openService, patiently, userOf } from './support.ts'

let mesh: TestMesh, expectNothingLeft: () => Promise<void>

beforeAll(async () => {
  expectNothingLeft = watchLeftovers()
  mesh = await openTestMesh()
  for (const name of ['north', 'south']) await mesh.startActor(name, { modules: [notes, desk] })
})
afterEach(() => hanging.clear())
afterAll(async () => {
  await mesh[Symbol.asyncDispose]()
  await expectNothingLeft()
})

const range = (length: number): number[] => Array.from({ length }, (_, i) => i)
const noteOf = (page: WebMesh, key: string) => page.entity<typeof notes>('note', key)
const untilStatus = (page: WebMesh, status: string) => expect.poll(() => page.status, patiently).toBe(status)

test('calls that are made at once commit in order, and a failed one stops no later one', async () => {
  await using service = await openService(mesh)
  using ada = await service.join('ada')
  const nameOf = (n: number) => (n % 50 === 7 ? 'refuse' : n % 9 === 0 ? 'editSlowly' : 'edit')
  const outcomes = await Promise.allSettled(range(200).map((n) => noteOf(ada, 'burst').run(nameOf(n), n)))
  expect(outcomes.filter(({ status }) => status === 'rejected')).toHaveLength(4)
  expect((await noteOf(ada, 'burst').read()).edits).toEqual(range(200).filter((n) => nameOf(n) !== 'refuse'))
})

test('a thousand edits that were made offline are all saved, in order', async () => {
  await using service = await openService(mesh)
  await using link = await openLink(service.port)
  using ada = await joinMesh({ url: `${link.url}?user=ada` })
  link.isOffline = true
  link.cut()
  await untilStatus(ada, 'reconnecting')
  const toOne = range(500).map((n) => noteOf(ada, 'offline').run('edit', n))
  const toMany = range(500).map((n) => noteOf(ada, `offline ${n}`).run('edit', n))
  link.isOffline = false
  expect(await Promise.all(toMany)).toEqual(Array(500).fill(1))
  expect(await Promise.all(toOne)).toEqual(range(500).map((n) => n + 1))
})

test('a call that the page has given up on cannot commit after a later one', async () => {
  await using service = await openService(mesh)
  await using link = await openLink(service.port)
  using ada = await joinMesh({ url: `${link.url}?user=ada` })
  const note = noteOf(ada, 'late')
  await note.run('edit', 0)
  link.stall()
  const controller = new AbortController()
  const late = note.with({ signal: controller.signal }).run('edit', 1)
  await expect.poll(() => link.heldWrites, patiently).toBeGreaterThan(0)
  link.dropPage()
  controller.abort()
  await failureOf(late)
  await note.run('edit', 2)

  const callsSeen = async () => {
    const stats = await Promise.all(mesh.actors.map(async ({ portal }) => await portal.stats()))
    const edits = stats.flatMap(({ functions }) => functions.filter(({ id }) => id === 'note#edit'))
    return edits.reduce((sum, { started }) => sum + started, 0)
  }
  const before = await callsSeen()
  link.resume()
  await expect.poll(callsSeen, patiently).toBeGreaterThan(before)
  await note.run('edit', 3)
  expect((await note.read()).edits).toEqual([0, 2, 3])
})

test('a stuck key holds back no other key of the page', async () => {
  const opened = Promise.withResolvers<void>()
  gate.opened = opened.promise
  await using service = await openService(mesh)
  using ada = await service.join('ada')
  const stuck = range(1_000).map((n) => noteOf(ada, 'stuck').run(n === 0 ? 'hold' : 'edit', n))
  await expect.poll(() => gate.arrived, patiently).toBe(1)
  expect(await noteOf(ada, 'free').run('edit', 0)).toBe(1)
  opened.resolve()
  expect((await Promise.all(stuck)).at(-1)).toBe(1_000)
})

test('when a call resolves, each watch and store of its key in that page shows the change', async () => {
  await using service = await openService(mesh)
  using ada = await service.join('ada')
  const note = noteOf(ada, 'shown')
  const watch = collect(note.watch())
  const unsubscribe = note.store().subscribe(() => {})
  for (const n of range(30)) {
    await note.run('edit', n)
    expect(watch.seen.at(-1)?.edits).toEqual(range(n + 1))
    expect(note.store().getSnapshot().state?.edits).toEqual(range(n + 1))
  }
  const seen = watch.seen.length
  await note.run('peek')
  expect(watch.seen).toHaveLength(seen)
  unsubscribe()
})

test("five tabs of watches leave a user's calls their room", async () => {
  await using service = await openService(mesh)
  using tabs = new DisposableStack()
  for (const tab of range(5)) {
    const page = tabs.use(await service.join('ada'))
    await Promise.all(range(100).map((n) => noteOf(page, `row ${n}`).watch().next()))
    expect(await noteOf(page, 'row 0').run('edit', tab)).toBe(tab + 1)
  }
})

test("subscriptions leave a user's calls their room", async () => {
  const authenticate = () => ({ user: 'ada', can: [...CAN, 'subscribe news'] })
  await using service = await openService(mesh, { authenticate, maxCalls: 1 })
  using ada = await service.join('ada')
  await using _news = await ada.topic('news').subscribe()
  await expect(ada.topic('news').subscribe()).rejects.toMatchObject({ limit: 'USER_CALLS' })
  expect(await ada.portal('north').call('desk#echo', 1)).toBe(1)
})

// Security: Flood an instance with calls
test('calls above maxCalls wait their turn, and a flood is refused at once at no cost to other users', async () => {
  const authenticate = (request: Parameters<typeof userOf>[0]) => ({ user: userOf(request)!, can: CAN })
  await using service = await openService(mesh, { authenticate, maxCalls: 2 })
  using eve = await service.join('eve')
  using bob = await service.join('bob')
  const held = ['a', 'b'].map((tag) => eve.portal('north').call('desk#hang', tag))
  await expect.poll(() => hanging.size, patiently).toBe(2)
  const refused: unknown[] = []
  const flood = range(2_100).map((n) =>
    eve
      .portal('north')
      .call('desk#echo', n)
      .catch((error: unknown) => void refused.push(error)),
  )
  await expect.poll(() => refused, patiently).toHaveLength(52)
  expect(refused[0]).toMatchObject({ limit: 'USER_CALLS' })
  expect(await noteOf(bob, 'of bob').run('edit', 0)).toBe(1)

  hanging.clear()
  await Promise.all(held)
  expect((await Promise.all(flood)).slice(0, 2_048)).toEqual(range(2_048))
})

test('a burst of contexts waits its turn like calls', async () => {
  const authenticate = (request: Parameters<typeof userOf>[0]) => ({ user: userOf(request)!, can: CAN })
  await using service = await openService(mesh, { authenticate, maxCalls: 2 })
  using ada = await service.join('ada')
  const talk = async (): Promise<unknown> => {
    await using context = await ada.portal('north').openContext(named<typeof whoTalks>('desk#whoTalks'))
    return context.started
  }
  // This is more than the libp2p streams that one user may have.
  const burst = range(2 * MAX_UNCLAIMED_STREAMS)
  expect(await Promise.all(burst.map(talk))).toEqual(burst.map(() => 'ada'))
})

test('a waiting call that is cancelled, or whose page leaves, gives up its place', async () => {
  await using service = await openService(mesh, { maxCalls: 1 })
  using ada = await service.join('ada')
  using leaving = await service.join('ada')
  const held = ada.portal('north').call('desk#hang', 'held')
  await expect.poll(() => hanging.size, patiently).toBe(1)
  const left = failureOf(leaving.portal('north').call('desk#hang', 'left'))
  const late = ada.portal('north').with({ timeoutMs: 100 }).call('desk#hang', 'late')
  await expect(late).rejects.toMatchObject({ code: 'DEADLINE_EXCEEDED' })
  leaving.close()
  await left
  hanging.clear()
  await held
  expect(await ada.portal('north').call('desk#echo', 1)).toBe(1)
  expect(hanging).toEqual(new Set())
})

test('a page refuses its 10,001st unanswered call', async () => {
  await using service = await openService(mesh)
  await using link = await openLink(service.port)
  using ada = await joinMesh({ url: `${link.url}?user=ada` })
  link.stall()
  const calls = Promise.allSettled(range(10_000).map((n) => noteOf(ada, 'too many').run('edit', n)))
  await expect(noteOf(ada, 'other').run('edit', 0)).rejects.toMatchObject({ limit: 'PAGE_UNANSWERED_CALLS' })
  ada.close()
  await calls
})
