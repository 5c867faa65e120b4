import { expect, test } from 'vitest'
import { openTestMesh } from '../../../testing/index.ts'
import { desk, post, rooms, setMembers } from './fixtures/rooms.ts'
import { collect, openService, patiently } from './support.ts'

test("a page's first call sends its arguments as they were, though it waits for the lane", async () => {
  await using mesh = await openTestMesh()
  await using service = await openService(await mesh.startActor('north', { modules: [desk] }))
  using ada = await service.join('ada')
  const order = { cups: 1 }
  const echoed = ada.portal('north').call('desk#echo', order)
  order.cups = 2
  expect(await echoed).toEqual({ cups: 1 })
})

test('a page that has opened no stream notices a closed connection', async () => {
  await using mesh = await openTestMesh()
  await using service = await openService(mesh)
  using ada = await service.join('ada')
  await service.pages.close()
  await expect.poll(() => ada.status, patiently).toBe('reconnecting')
})

test('a watch continues beyond the window of its stream', async () => {
  await using mesh = await openTestMesh({ modules: [rooms] })
  await using service = await openService(mesh)
  await mesh.act(() => rooms.get('lobby').run(setMembers, ['ada']))
  using ada = await service.join('ada')
  const watch = collect(ada.entity('room', 'lobby').watch())
  const lines: string[] = []
  for (const size of [10, 10_000, 300_000, 10]) {
    lines.push(await mesh.act(() => rooms.get('lobby').run(post, 'x'.repeat(size))))
    await watch.until({ lines })
  }
})
