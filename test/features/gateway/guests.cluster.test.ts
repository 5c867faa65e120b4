import { expect, test } from 'vitest'
import { broadcast, openNursery, service, waitForActor } from '../../../index.ts'
import { failureOf } from '../../support/failure-of.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { askShop, echo, price, sum } from './fixtures/shop.ts'
import { joinAsGuest, startOffice } from './support.ts'

useRuntimeDir()
expectNothingLeft()

async function* numbers(error?: Error): AsyncGenerator<number> {
  yield* [1, 2, 3]
  if (error !== undefined) throw error
}

test('a guest uses portals, services and broadcasts, also from its children', async () => {
  await using _office = await startOffice('127.0.0.1:0')
  await using _guest = await joinAsGuest('call shop#*')
  const shop = await waitForActor('shop')
  expect(await shop.run(price, 14)).toBe(42)
  expect(await shop.run(echo<string>, 'x'.repeat(1_000_000))).toHaveLength(1_000_000)
  expect(await shop.run(sum, numbers())).toBe(6)
  const broken = new Error('the source broke')
  expect(await failureOf(shop.run(sum, numbers(broken)))).toBe(broken)
  expect(await failureOf(shop.run(price, -1))).toMatchObject({
    origin: { name: 'shop' },
    cause: expect.any(RangeError),
    remoteStack: '',
  })
  expect(await shop.invoke('shop#price', [2])).toEqual({ kind: 'value', value: 6 })
  expect(await service('shops').run(price, 1)).toBe(3)
  expect(await broadcast({ group: 'shops' }, price, 2)).toMatchObject([{ status: 'fulfilled', value: 6 }])
  expect(await openNursery(async (nursery) => await (await nursery.runInActor('child', askShop, 3)).result())).toBe(9)
})
