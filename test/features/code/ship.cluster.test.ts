import { join } from 'node:path'
import { expect, test } from 'vitest'
import { openNursery, openPool, type RemoteActorError } from '../../../index.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { joinAsLaptop, newShop, startHost } from './support/shipping.ts'

const directory = useRuntimeDir()
expectNothingLeft()

test("a pool runs the program's pinned code from the host's store, after one upload, with the user's paths", async () => {
  const shop = await newShop(directory.path, { 'data/hours.txt': '9 to 5' })
  await using alpha = await startHost(directory.path, 'alpha')
  await using laptop = await joinAsLaptop(directory.path, [alpha])
  await openPool({ modules: shop.modules, on: 'alpha', size: 2 }, async (pool) => {
    expect(await pool.run(shop.file)).toContain(join(directory.path, 'alpha', 'state'))
    expect(await pool.run(shop.read, 'data/hours.txt')).toBe('9 to 5')
    const { cause } = (await failureOf(pool.run(shop.fail))) as RemoteActorError
    expect(decodeURI((cause as Error).stack!)).toContain(`${shop.folder}/shop.ts:9:9`)
  })
  shop.write('price.ts', 'export const PRICE: number = 30')
  const later = await openNursery(
    async (nursery) => await (await nursery.runInActor({ name: 'till', on: 'alpha' }, shop.price)).result(),
  )
  expect(later).toBe(20)
  expect(laptop.logged.join('\n')).not.toMatch(/differ|compare/)
  const uploads = laptop.logged.filter((line) => line.includes('shipped version'))
  expect(uploads).toEqual([expect.stringMatching(/to alpha: \d+ files.*data\/hours\.txt/)])
})
