// A watch as a store, as React, Svelte and Vue use one.
import { afterAll, beforeAll, expect, test } from 'vitest'
import { openTestMesh, type TestMesh } from '../../../testing/index.ts'
import { joinMesh, type WebStore } from '../../../web/index.ts'
import { watchLeftovers } from '../../support/expect-nothing-left.ts'
import { rooms, setMembers } from './fixtures/rooms.ts'
import { openLink } from './link.ts'
import { collect, openService, patiently } from './support.ts'

let mesh: TestMesh, expectNothingLeft: () => Promise<void>

beforeAll(async () => {
  expectNothingLeft = watchLeftovers()
  mesh = await openTestMesh({ modules: [rooms] })
})
afterAll(async () => {
  await mesh[Symbol.asyncDispose]()
  await expectNothingLeft()
})

const admit = (key: string, ...users: string[]) => mesh.act(() => rooms.get(key).run(setMembers, users))
const untilStatus = (store: WebStore<unknown>, status: string) =>
  expect.poll(() => store.getSnapshot().status, patiently).toBe(status)

test('a store is one for all handles of its key, and watches only while it has a subscriber', async () => {
  await admit('one', 'ada')
  await using service = await openService(mesh)
  using ada = await service.join('ada')
  const present = await mesh.act(() => collect(rooms.get('one').presence()))
  const store = ada.entity('room', 'one').store()
  const { subscribe, getSnapshot } = store
  expect(ada.entity('room', 'one').with({ timeoutMs: 1 }).store()).toBe(store)
  expect(getSnapshot()).toBe(getSnapshot())

  const statuses: string[] = []
  // React's strict mode subscribes twice.
  subscribe(() => {})()
  const unsubscribe = subscribe(({ status }) => statuses.push(status))
  expect(statuses).toEqual(['loading'])
  await present.until(['ada'])
  await expect.poll(getSnapshot, patiently).toEqual({ status: 'live', state: { lines: [] } })
  unsubscribe()
  await present.until([])
  expect(getSnapshot()).toEqual({ status: 'stale', state: { lines: [] } })
  expect(statuses).toEqual(['loading', 'live'])
})

test('a store keeps its state while the page reconnects, and says that it is stale', async () => {
  await admit('two', 'ada')
  await using service = await openService(mesh)
  await using link = await openLink(service.port)
  using ada = await joinMesh({ url: `${link.url}?user=ada` })
  const room = ada.entity<typeof rooms>('room', 'two')
  const [store, users] = [room.store(), room.presenceStore()]
  for (const one of [store, users]) one.subscribe(() => {})
  await expect.poll(() => users.getSnapshot().state, patiently).toEqual(['ada'])
  link.isOffline = true
  link.cut()
  await untilStatus(store, 'stale')
  const posted = room.run('post', 'from the tunnel')
  link.isOffline = false
  await posted
  expect(store.getSnapshot()).toEqual({ status: 'live', state: { lines: ['ada: from the tunnel'] } })
  ada.close()
  await untilStatus(store, 'stale')
})

test('a store drops the state of a key that its user has lost, and the next subscriber tries again', async () => {
  await admit('three', 'ada')
  await using service = await openService(mesh)
  using ada = await service.join('ada')
  const store = ada.entity('room', 'three').store()
  store.subscribe(() => {})
  await untilStatus(store, 'live')
  await admit('three')
  await untilStatus(store, 'failed')
  expect(store.getSnapshot()).toMatchObject({ state: undefined, error: { code: 'NOT_GRANTED' } })
  await admit('three', 'ada')
  store.subscribe(() => {})
  await untilStatus(store, 'live')
})
