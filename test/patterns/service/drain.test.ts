import { setTimeout as delay } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { findActors, openNursery, openPool, service, waitForActor } from '../../../index.ts'
import { openTestMesh } from '../../../testing/index.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { blocks, echo, shop, who, work } from './fixtures/shop.ts'

expectNothingLeft()

const shops = service('shop')

test('draining a busy worker of a pool fails no task', async () => {
  await using mesh = await openTestMesh()
  await mesh.act(async () => {
    await openPool({ modules: [shop], size: 1, name: 'worker' }, async (pool) => {
      const load = { isOver: false }
      function* inputs(): Generator<number> {
        for (let i = 0; !load.isOver; i++) yield i
      }
      await pool.run(who)
      const results = Array.fromAsync(pool.map(echo<number>, inputs()))
      const worker = await waitForActor('worker')
      await eventually('tasks run in batches', async () => (await worker.stats()).served.succeeded > 2_000)
      expect(await worker.drainActor()).toEqual({ complete: true })
      await pool.run(who)
      load.isOver = true
      expect((await results).filter((value, i) => value !== i)).toEqual([])
    })
  })
})

test('draining a host fails no task of a pool that has a worker there', async () => {
  await using mesh = await openTestMesh()
  const drained = await mesh.startActor('drained', { allowSpawn: true })
  await mesh.startActor('other', { allowSpawn: true })
  await mesh.act(async () => {
    await openPool({ modules: [shop], size: 2, on: ['drained', 'other'], statespace: { delayMs: 5 } }, async (pool) => {
      const load = { isOver: false }
      function* inputs(): Generator<number> {
        for (let i = 0; !load.isOver; i++) yield i
      }
      const outcomes = Array.fromAsync(pool.mapSettled(work, inputs(), { readAhead: 8 }))
      expect(await drained.portal.drainActor()).toEqual({ complete: true })
      await eventually('it has ended', () => findActors('drained').length === 0)
      load.isOver = true
      expect((await outcomes).filter(({ status }) => status === 'rejected')).toEqual([])
    })
  })
})

test('a slow reader gets all of a large stream from a member that drains', async () => {
  await using mesh = await openTestMesh()
  await mesh.act(async () => {
    await openNursery(async (nursery) => {
      const replica = await nursery.startActor('a', { modules: [shop], groups: ['shop'] })
      const [large, small] = [shops.run(blocks, 20, 1_000_000), shops.run(blocks, 3, 10)]
      await Promise.all([large.next(), small.next()])
      const drained = replica.drainActor()
      expect(await Array.fromAsync(large, async ({ length }) => await delay(10, length))).toEqual(
        Array(19).fill(1_000_000),
      )
      expect(await drained).toEqual({ complete: true })
      await eventually('it has ended', () => findActors('a').length === 0)
      expect(await Array.fromAsync(small)).toHaveLength(2)
    })
  })
})
