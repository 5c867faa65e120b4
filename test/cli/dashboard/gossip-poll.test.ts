import { expect, test } from 'vitest'
import { serveDashboard } from '../../../cli/dashboard/server.ts'
import { MeshView } from '../../../cli/kit/mesh/mesh-view.ts'
import { currentActor, joinGroup, observeMesh } from '../../../index.ts'
import { openTestMesh } from '../../../testing/index.ts'
import { Client } from './support/client.ts'
import { idOf, LargeMesh } from './support/large-mesh.ts'

const options = { mesh: 'large', act: false, intervalMs: 250 }

test('a page gets the connections of real roots, and the hop that brought a change to each', async () => {
  await using mesh = await openTestMesh()
  const roots = [await mesh.startActor('beta'), await mesh.startActor('gamma')]
  const [beta, gamma] = roots.map(({ portal }) => portal.id)
  const own = await mesh.act(() => currentActor().id)
  const connect = async (): Promise<MeshView> => {
    const observer = await mesh.act(() => observeMesh())
    return new MeshView(observer, await observer.snapshot({ limit: 0 }), await observer.members())
  }
  await using dashboard = await serveDashboard(':0', { ...options, connect })
  using page = await new Client(dashboard.url).live()
  await page.focus(undefined, true)
  const pairs = await page.next(({ gossip }) => (gossip?.connections.length === 3 ? gossip.connections : undefined))
  expect(pairs.flat().sort()).toEqual([own, own, beta!, beta!, gamma!, gamma!].sort())

  using _membership = await roots[1]!.act(() => joinGroup('choir'))
  const hops = await page.next(({ gossip }) => {
    const found = gossip?.hops.filter(({ change, actor }) => change === 'updated' && actor.name === 'gamma')
    return found?.length === 2 ? found : undefined
  })
  expect(hops.map(({ to }) => to).sort()).toEqual([own, beta!].sort())
  expect(hops).toContainEqual(expect.objectContaining({ from: gamma, hopsBefore: 0 }))
})

test('roots are asked only for a page that draws gossip, and silent ones keep their connections', async () => {
  const mesh = new LargeMesh(4, 2)
  mesh.failures.set(idOf('host-4'), new Error('unreachable'))
  await using dashboard = await serveDashboard(':0', { ...options, connect: mesh.connect })
  using page = await new Client(dashboard.url).live()
  await page.next(({ links }) => links?.[0])
  expect(mesh.looks).toBe(0)
  await page.focus(undefined, true)
  const { connections, hops } = await page.next(({ gossip }) => gossip)
  const numbers = connections.map((pair) => pair.map((id) => id.at(-1)).join(''))
  expect({ numbers: numbers.sort(), hops }).toEqual({ numbers: ['12', '14', '23', '34'], hops: [] })
})

test('hops are numbered from the source of their change', async () => {
  const mesh = new LargeMesh(4, 1)
  const ref = (number: number) => ({ name: `host-${number}`, id: idOf(`host-${number}`) })
  for (const to of [2, 3, 4])
    mesh.arrivals.set(ref(to).id, [{ serial: 1, from: ref(to - 1), change: 'up', actor: ref(1), agoMs: to }])
  await using dashboard = await serveDashboard(':0', { ...options, connect: mesh.connect })
  using page = await new Client(dashboard.url).live()
  await page.focus(undefined, true)
  const { hops } = await page.next(({ gossip }) => gossip)
  expect(hops.map(({ to, hopsBefore }) => `${to.at(-1)} after ${hopsBefore}`)).toEqual([
    '2 after 0',
    '3 after 1',
    '4 after 2',
  ])
})
