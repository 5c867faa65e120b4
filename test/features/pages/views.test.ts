// What a watch sends: nothing of another user's view, and little for a small change.
import { randomUUID } from 'node:crypto'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { entity, type Self } from '../../../index.ts'
import { openTestMesh, type TestMesh } from '../../../testing/index.ts'
import { joinMesh } from '../../../web/index.ts'
import { watchLeftovers } from '../../support/expect-nothing-left.ts'
import { fill, notes, tick } from './fixtures/notes.ts'
import { draft, rooms, setMembers } from './fixtures/rooms.ts'
import { collect, openService, openValve, patiently } from './support.ts'

let mesh: TestMesh, expectNothingLeft: () => Promise<void>

beforeEach(async () => {
  expectNothingLeft = watchLeftovers()
  mesh = await openTestMesh()
})
afterEach(async () => {
  await mesh[Symbol.asyncDispose]()
  await expectNothingLeft()
})

const USERS = ['ada', 'bob', 'cy', 'dee']
const newTable = () => ({
  round: 0,
  mine: '',
  list: [] as string[],
  map: new Map<string, string>(),
  set: new Set<string>(),
  bytes: new Uint8Array(4),
  date: new Date(0),
})
type Table = ReturnType<typeof newTable>

const forBob = (change: (state: Table) => unknown) => (state: Table, user: string) => {
  if (user === 'bob') change(state)
  return state
}
const reused = { round: 0, user: '' }
/** The first and the last user change nothing, or undo the change, so that no check at either end would notice. */
const CARELESS_VIEWS: Record<string, (state: Table, user: string) => unknown> = {
  'writes a field': (state, user) =>
    Object.assign(state, { mine: user === 'bob' ? 'secret' : user === 'dee' ? '' : state.mine }),
  'adds a field': forBob((state) => Object.assign(state, { hand: 'secret' })),
  'adds to a list': forBob(({ list }) => list.push('secret')),
  'sets in a map': forBob(({ map }) => map.set('hand', 'secret')),
  'adds to a set': forBob(({ set }) => set.add('secret')),
  'writes bytes': forBob(({ bytes }) => bytes.fill(7)),
  'sets a date': forBob(({ date }) => date.setTime(7)),
  'fills an object of its own': ({ round }, user) => ({ shown: Object.assign(reused, { round, user }) }),
}

// Security: Get a secret from another user's view
test.each(Object.entries(CARELESS_VIEWS))(
  'a view that %s shows each user only their own result',
  async (what, view) => {
    const next = (self: Self<Table>): void => {
      self.state.round += 1
    }
    const kind = what.replaceAll(' ', '-')
    const tables = entity(import.meta, kind, { next }, { initial: newTable, allow: () => true, view })
    await mesh.startActor('north', { modules: [tables] })
    const expected = (round: number, user: string) => structuredClone(view({ ...newTable(), round }, user))
    const watches = []
    for (const user of USERS) watches.push(await mesh.actAs(user, () => collect(tables.get('one').watch())))
    for (const round of [0, 1, 2]) {
      if (round > 0) await mesh.act(() => tables.get('one').run(next))
      for (const [n, { seen }] of watches.entries()) {
        await expect.poll(() => seen, patiently).toHaveLength(round + 1)
        expect(seen[round]).toEqual(expected(round, USERS[n]!))
      }
    }
  },
)

test('a small change of a large view takes under 2 kB, also when the page has made it', async () => {
  await mesh.startActor('north', { modules: [notes] })
  const texts = Array.from({ length: 4_200 }, () => randomUUID())
  await mesh.act(() => notes.get('list').run(fill, texts))
  await using service = await openService(mesh)
  await using valve = await openValve(service.port)
  using ada = await joinMesh({ url: `${valve.url}?user=ada` })
  const note = ada.entity<typeof notes>('note', 'list')
  const watch = collect(note.watch())
  await expect.poll(() => watch.seen, patiently).toHaveLength(1)
  const whole = valve.received().length
  for (let n = 0; n < 20; n++) {
    await (n % 2 === 0 ? note.run('tick', 150 * n) : mesh.act(() => notes.get('list').run(tick, 150 * n)))
    await expect.poll(() => watch.seen, patiently).toHaveLength(n + 2)
  }
  expect(whole).toBeGreaterThan(150_000)
  expect((valve.received().length - whole) / 20).toBeLessThan(2_000)
  expect(watch.seen.at(-1)).toEqual(await mesh.act(() => notes.get('list').read()))
})

test("a difference does not get smaller by guessing another user's view", async () => {
  await mesh.startActor('north', { modules: [rooms] })
  await mesh.act(() => rooms.get('lobby').run(setMembers, ['ada', 'eve']))
  await using service = await openService(mesh)
  await using valve = await openValve(service.port)
  using ada = await service.join('ada')
  using eve = await joinMesh({ url: `${valve.url}?user=eve` })
  const [ofAda, ofEve] = [ada, eve].map((page) => collect(page.entity('room', 'lobby').watch()))
  const randomText = () => Array.from({ length: 200 }, () => randomUUID()).join('')
  const [secret, other] = [randomText(), randomText()]
  await mesh.actAs('ada', () => rooms.get('lobby').run(draft, secret))
  await mesh.actAs('eve', () => rooms.get('lobby').run(draft, other))
  await Promise.all([ofAda!.until({ lines: [], draft: secret }), ofEve!.until({ lines: [], draft: other })])
  await mesh.actAs('eve', () => rooms.get('lobby').run(draft, `${secret}!`))
  await ofEve!.until({ lines: [], draft: `${secret}!` })
  expect(valve.received()).toContain(secret)
})

test('a page may change a state that it has received, and still gets the next one right', async () => {
  const bytes = (self: Self<{ bytes: Uint8Array }>, at: number): void => {
    self.state.bytes[at] = 1
  }
  const initial = () => ({ bytes: new Uint8Array(10_000) })
  const images = entity(import.meta, 'image', { bytes }, { initial, allow: () => true })
  await mesh.startActor('north', { modules: [images] })
  await using service = await openService(mesh, { authenticate: () => ({ user: 'ada', can: ['call image#*'] }) })
  using ada = await service.join('ada')
  const image = ada.entity<typeof images>('image', 'one')
  const watch = image.watch()
  ;(await watch.next()).value!.bytes.fill(9)
  await image.run('bytes', 5)
  expect((await watch.next()).value).toEqual(await image.read())
})
