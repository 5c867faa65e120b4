// A replica that also handles requests runs no code of a kind, a workflow or a store in their AsyncLocalStorage.
import { expect, onTestFinished, test } from 'vitest'
import { entity, type ExposedModule, type Self, workflow } from '../../index.ts'
import { openTestMesh } from '../../testing/index.ts'
import { collect, openService, userOf } from '../features/pages/support.ts'
import { customer, CUSTOMERS, enter, forEachCustomer, look } from '../node/scopes/fixtures/customers.ts'
import { eventually } from '../support/eventually.ts'
import { CONTEXT_STORE, seenByStore } from './fixtures/context-store.ts'

async function serve(module: ExposedModule, store = 'memory:') {
  const mesh = await customer.run('start', () => openTestMesh({ modules: [module], store }))
  onTestFinished(async () => await mesh[Symbol.asyncDispose]())
  return mesh
}

test("a workflow and its step begin in the context of the actor's start, also after waiting for another run", async () => {
  const invoices = workflow(
    import.meta,
    'context-invoice',
    async (flow, name: string) => [look(), await flow.step('write', () => enter(name))],
    { limits: { atOnce: 1 } },
  )
  const mesh = await serve(invoices)
  const seen = await mesh.act(() =>
    forEachCustomer(async (name) => {
      await invoices.get(name).start(name)
      return await invoices.get(name).result()
    }),
  )
  expect(seen).toEqual(CUSTOMERS.map(() => ['start', 'start']))
})

test("an entity's functions, timers, sends and options begin in the context of the actor's start", async () => {
  const seen: unknown[] = []
  const inOptions = new Set<unknown>()
  const note = (_self: Self<object>, name: string): void => void seen.push(enter(name))
  const order = (self: Self<object>, name: string): void => {
    self.state = { name }
    self.setTimer(name, 0, note, name)
    self.send(carts.get('other'), note, name)
    note(self, name)
  }
  const noteOption = () => ({ size: inOptions.add(look()).size })
  const carts = entity(
    import.meta,
    'context-cart',
    { order, note },
    { initial: (): object => noteOption(), fields: noteOption },
  )
  inOptions.clear()
  const mesh = await serve(carts)
  await mesh.act(() => forEachCustomer((name) => carts.get('one').run(order, name)))
  await eventually('all have run', () => seen.length >= 3 * CUSTOMERS.length)
  expect(new Set(seen)).toEqual(new Set(['start']))
  expect(inOptions).toEqual(new Set(['start']))
})

test('a store serves the calls of many users in the context of none', async () => {
  const add = (self: Self<number>): number => ++self.state
  const allow = ({ user }: { user: string }): boolean => enter(user) !== undefined
  const counts = entity(import.meta, 'context-count', { add }, { initial: () => 0, allow })
  const mesh = await serve(counts, CONTEXT_STORE)
  await forEachCustomer((name) => mesh.actAs(name, () => counts.get(name).run(add)))
  expect(seenByStore).toEqual(new Set(['start']))
})

test("authenticate, allow and view never see the context of another page's user", async () => {
  const foreign: string[] = []
  const enterAs = (user: string): true => {
    const found = enter(user)
    if (found !== user && CUSTOMERS.includes(found!)) foreign.push(`${user} saw ${found}`)
    return true
  }
  const add = (self: Self<number>): number => ++self.state
  const boards = entity(
    import.meta,
    'context-board',
    { add },
    { initial: () => 0, allow: ({ user }) => enterAs(user), view: (state, user) => enterAs(user) && state },
  )
  const mesh = await serve(boards)
  await using service = await openService(mesh, {
    authenticate: (request) => enterAs(userOf(request)!) && { user: userOf(request)!, can: ['call context-board#*'] },
  })
  await using pages = new AsyncDisposableStack()
  const watches = await forEachCustomer(async (name) => {
    const page = pages.use(await service.join(name))
    return collect(page.entity<typeof boards>('context-board', 'one').watch())
  })
  for (const watch of watches) await watch.until(0)
  await mesh.act(() => forEachCustomer(() => boards.get('one').run(add)))
  for (const watch of watches) await watch.until(CUSTOMERS.length)
  expect(foreign).toEqual([])
})
