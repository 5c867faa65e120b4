import { expect, test } from 'vitest'
import { joinMesh, NotGranted, waitForActor } from '../../index.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { emptyMaps, startCappedShop, TOO_LARGE } from './fixtures/heap-cap.ts'

useRuntimeDir()
expectNothingLeft()

// Security: Send a value that expands in memory
test("a gateway with a small heap refuses a guest's huge value, and goes on serving", async () => {
  await using root = await startCappedShop()
  await using _guest = await joinMesh({ join: root.guest })
  const shop = await waitForActor('shop')
  const value = emptyMaps(400_000)
  await expect(shop.call('shop#restock', value)).rejects.toThrow(NotGranted)
  await expect(shop.call('shop#size', value)).rejects.toMatchObject(TOO_LARGE)
  await expect(shop.stream('shop#repeat', value).next()).rejects.toMatchObject(TOO_LARGE)
  expect(await shop.call('shop#size', value.slice(0, 10_000))).toBe(10_000)
})
