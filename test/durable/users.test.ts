import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest'
import { currentUser, entity, type EntityRequest, NotGranted, type Self } from '../../index.ts'
import { openTestMesh, type TestActor, type TestMesh } from '../../testing/index.ts'
import { desk, whoAmI } from '../features/pages/fixtures/rooms.ts'
import { collect } from '../features/pages/support.ts'
import { watchLeftovers } from '../support/expect-nothing-left.ts'
import { add, boxes } from './support.ts'

interface Table {
  players: string[]
  hands: Record<string, string>
}

function deal(self: Self<Table>, hands: Table['hands']): void {
  self.state = { players: Object.keys(hands), hands }
}
function whoCalls({ user, callId }: Self<Table>) {
  return { user, ambient: currentUser(), callId }
}

/** Each test may replace them. */
let rules: { allow: (request: EntityRequest<Table>) => boolean; view: (state: Table, user: string) => unknown }
const initial = (): Table => ({ players: [], hands: {} })
const declare = (kind: string) =>
  entity(
    import.meta,
    kind,
    { deal, whoCalls },
    { initial, allow: (request) => rules.allow(request), view: (state, user) => rules.view(state, user) },
  )
// A replica remembers that a kind's view changes its state, so each such test has a kind.
const [tables, filtered, reversed] = [declare('table'), declare('filtered'), declare('reversed')]

let mesh: TestMesh, replica: TestActor, expectNothingLeft: () => Promise<void>

beforeAll(async () => {
  expectNothingLeft = watchLeftovers()
  mesh = await openTestMesh({ logLevel: 'silent' })
  replica = await mesh.startActor('replica', { modules: [tables, filtered, reversed, boxes, desk] })
})
afterAll(async () => {
  await mesh[Symbol.asyncDispose]()
  await expectNothingLeft()
})
beforeEach(() => {
  rules = { allow: () => true, view: ({ hands }, user) => hands[user] }
})

const watchAs = (user: string, kind: typeof tables, key: string) =>
  mesh.actAs(user, () => collect(kind.get(key).watch()))

test('actAs names the user to entities and exposed functions, and act does not', async () => {
  const call = () => tables.get('one').with({ id: 'order-1' }).run(whoCalls)
  // Receipts store this id, so it must stay the same in later releases.
  expect(await mesh.actAs('ada', call)).toEqual({
    user: 'ada',
    ambient: 'ada',
    callId: 'deWdjr1O8q8RJ1diLIxoi-6DF2ZKzpZz_eu4gQbKtxw',
  })
  expect(await mesh.act(call)).toEqual({ callId: 'order-1' })
  expect(await mesh.actAs('ada', () => replica.portal.run(whoAmI))).toBe('ada')
  await expect(mesh.actAs('', call)).rejects.toThrow('user must be a text of 1 to 256 characters')
})

test('a kind without allow is closed to users by every route, and stays open to actors', async () => {
  const box = boxes.get('closed')
  const routes: (() => Promise<unknown>)[] = [
    () => box.run(add, 1),
    () => box.read(),
    () => box.watch().next(),
    () => box.presence().next(),
    () => boxes.list().next(),
  ]
  for (const route of routes) await expect(mesh.actAs('ada', route)).rejects.toThrow("give it the option 'allow'")
  expect(await mesh.act(() => box.run(add, 1))).toBe(1)
})

test("a replica forwards no user's request with its own authority", async () => {
  const requests: (() => Promise<unknown>)[] = [
    () => replica.portal.call('box#add', 'key', 1),
    () => replica.portal.call('box#$read', 'key'),
    () => Array.fromAsync(replica.portal.stream('box#$list', {})),
    ...['key', ['key']].flatMap((to) => [
      () => Array.fromAsync(replica.portal.stream('box#$watch', to)),
      () => Array.fromAsync(replica.portal.stream('box#$presence', to)),
    ]),
  ]
  for (const request of requests) await expect(mesh.actAs('ada', request)).rejects.toThrow('through its handle')
})

test("allow learns the user, key, state and function's name of each request", async () => {
  const asked: EntityRequest<Table>[] = []
  rules.allow = (request) => asked.push(request) > 0
  await mesh.actAs('ada', async () => {
    const table = tables.get('asked')
    await table.run(deal, { ada: 'ace' })
    expect(await table.read()).toBe('ace')
    expect(await Array.fromAsync(tables.list({ prefix: 'asked' }))).toEqual([{ key: 'asked', state: 'ace' }])
    for await (const _ of table.watch()) break
    for await (const _ of table.presence()) break
  })
  expect(asked[0]).toEqual({ user: 'ada', key: 'asked', state: initial(), functionName: 'deal' })
  const names = new Set(asked.map(({ functionName }) => functionName))
  expect([...names]).toEqual(['deal', '$read', '$list', '$watch', '$presence'])
})

test('of several users who call at once, allow sees each after the one before', async () => {
  rules.allow = ({ state }) => state.players.length === 0
  const claims = ['ada', 'bob', 'eve'].map((user) =>
    mesh.actAs(user, () => tables.get('race').run(deal, { [user]: '' })),
  )
  expect((await Promise.allSettled(claims)).filter(({ status }) => status === 'fulfilled')).toHaveLength(1)
})

test.each<[string, (request: EntityRequest<Table>) => unknown]>([
  ['a truthy value', ({ state, user }) => state.hands[user]],
  ['a promise', () => Promise.resolve(true)],
  ['a rejected promise', () => Promise.reject(new Error('late'))],
  ['an error', () => JSON.parse('{')],
])('%s from allow refuses', async (_, allow) => {
  rules.allow = allow as typeof rules.allow
  await expect(mesh.actAs('constructor', () => tables.get('one').read())).rejects.toThrow(NotGranted)
})

test('an async allow or view is refused where it is declared', () => {
  for (const name of ['allow', 'view'])
    expect(() => entity(import.meta, 'late', {}, { initial, [name]: async () => true })).toThrow(
      `${name} cannot be async`,
    )
})

test('a view that fails for one user ends only their watch', async () => {
  rules.view = ({ hands }, user) => (hands[user] === 'joker' ? () => {} : (hands[user] ?? 'none'))
  const [ada, bob] = [await watchAs('ada', tables, 'failing'), await watchAs('bob', tables, 'failing')]
  await Promise.all([ada.until('none'), bob.until('none')])
  await mesh.act(() => tables.get('failing').run(deal, { ada: 'joker', bob: 'king' }))
  expect(await ada.ended).toMatchObject({ message: expect.stringContaining("the service's log says why") })
  await bob.until('king')
})

test("a view that changes its state shows nobody another's part", async () => {
  rules.view = (state, user) => {
    for (const other of Object.keys(state.hands)) if (other !== user) delete state.hands[other]
    return state.hands
  }
  const [ada, bob] = [await watchAs('ada', filtered, 'one'), await watchAs('bob', filtered, 'one')]
  await Promise.all([ada.until({}), bob.until({})])
  await mesh.act(() => filtered.get('one').run(deal, { ada: 'ace', bob: 'king' }))
  await Promise.all([ada.until({ ada: 'ace' }), bob.until({ bob: 'king' })])
  expect(bob.seen).toHaveLength(2)
})

test('a view whose second run would undo its change gives each user the same', async () => {
  rules.view = ({ players }) => players.reverse().join()
  const [ada, bob] = [await watchAs('ada', reversed, 'one'), await watchAs('bob', reversed, 'one')]
  await Promise.all([ada.until(''), bob.until('')])
  await mesh.act(() => reversed.get('one').run(deal, { ada: '', bob: '' }))
  await Promise.all([ada.until('bob,ada'), bob.until('bob,ada')])
  expect(bob.seen).toHaveLength(2)
})
