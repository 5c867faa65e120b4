import { join } from 'node:path'
import { expect, test } from 'vitest'
import { ActorDied, openNursery, openPool, type RemoteActorError, waitForActor } from '../../../index.ts'
import { machineId } from '../../../admin.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { bootFailure, joinAsLaptop, newShop, startHost } from './support/shipping.ts'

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
    expect(decodeURI((cause as Error).stack!)).toContain(`${shop.folder}/shop.ts:11:9`)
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

// Security: Ship code to a root without `allowCode`
test('placement never chooses a root that only allows spawns', async () => {
  const shop = await newShop(directory.path)
  await using alpha = await startHost(directory.path, 'alpha', {
    allowCode: false,
    allowSpawn: { directory: shop.folder },
  })
  await using beta = await startHost(directory.path, 'beta')
  await using _laptop = await joinAsLaptop(directory.path, [alpha, beta])
  expect(await bootFailure(shop)).toContain('--allow-code')
  await openPool({ modules: shop.modules, on: ['alpha', 'beta'], size: 2 }, (pool) => {
    expect(pool.workers.map(({ hostingRoot }) => hostingRoot?.name)).toEqual(['beta', 'beta'])
  })
  const portal = await waitForActor('alpha')
  await expect(portal.call('greenroom#codeOffer', [])).rejects.toThrow('accepts no code')
})

// Security: Ship code with only `spawn` or `all`
test('a shipped actor needs the right code, and stops when that is revoked', async () => {
  const shop = await newShop(directory.path)
  await using alpha = await startHost(directory.path, 'alpha', { grants: 'required' })
  await using _laptop = await joinAsLaptop(directory.path, [alpha])
  await alpha.ask('issueGrant', { to: await machineId(), can: 'all' })
  expect(await bootFailure(shop)).toMatch(/alpha \(\w+\): the right 'code' is missing/)
  const { id } = await alpha.ask('issueGrant', { to: await machineId(), can: 'code' })
  const error = await failureOf(
    openNursery(async (nursery) => {
      const till = await nursery.startActor('till', { modules: shop.modules, on: 'alpha' })
      expect(await till.run(shop.price)).toBe(20)
      await alpha.ask('revokeGrant', id)
    }),
  )
  expect(error).toBeInstanceOf(ActorDied)
  expect((error as Error).message).toContain('revoked')
})
