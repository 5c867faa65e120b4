import { randomBytes } from 'node:crypto'
import { globSync, writeFileSync } from 'node:fs'
import { describe, expect, test } from 'vitest'
import { type ActorOptions, joinMesh, openNursery, openPool } from '../../../index.ts'
import { readHistory } from '../../../observe.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { bootFailure, joinAsLaptop, newShop, startHost } from './support/shipping.ts'

const directory = useRuntimeDir()
expectNothingLeft()

async function once<T>(on: NonNullable<ActorOptions['on']>, task: () => T): Promise<unknown> {
  return await openNursery(async (nursery) => await (await nursery.runInActor({ name: 'till', on }, task)).result())
}

describe('placement', () => {
  test('tries the next host when a store is too small', async () => {
    const shop = await newShop(directory.path, { 'data/model.bin': randomBytes(2 * 2 ** 20) })
    await using alpha = await startHost(directory.path, 'alpha', { allowCode: { cacheMb: 1 } })
    await using beta = await startHost(directory.path, 'beta')
    await using _laptop = await joinAsLaptop(directory.path, [alpha, beta])
    expect(await bootFailure(shop)).toContain('--code-cache-mb')
    // Whichever is tried first, the second start finds beta the fuller one.
    await openNursery(async (nursery) => {
      for (const name of ['one', 'two'])
        await nursery.startActor(name, { modules: shop.modules, on: ['alpha', 'beta'] })
      expect(nursery.report.children.map(({ hostingRoot }) => hostingRoot?.name)).toEqual(['beta', 'beta'])
      nursery.cancel()
    })
  })

  test('ships to its own root', async () => {
    const shop = await newShop(directory.path)
    await using _laptop = await joinAsLaptop(directory.path, [], { allowCode: true })
    expect(await once('laptop', shop.file)).toContain('/code/trees/')
  })

  test('sends nothing without ship, and advises it', async () => {
    const shop = await newShop(directory.path)
    await using alpha = await startHost(directory.path, 'alpha')
    await using _laptop = await joinAsLaptop(directory.path, [alpha], { ship: false })
    expect(await bootFailure(shop)).toMatch(/was not found.*greenroom run --ship/)
    expect(globSync('alpha/**/shop.ts', { cwd: directory.path })).toEqual([])
  })

  test('fails at once for a secret file, and sends nothing', async () => {
    const shop = await newShop(directory.path, { 'data/server.pem': 'secret' })
    await using alpha = await startHost(directory.path, 'alpha')
    await using _laptop = await joinAsLaptop(directory.path, [alpha])
    expect(await bootFailure(shop)).toMatch(/data\/server\.pem.*greenroom\.include/)
    expect(globSync('alpha/**/shop.ts', { cwd: directory.path })).toEqual([])
  })
})

describe('a shipped actor', () => {
  test('passes its version on to local children and to other hosts', async () => {
    const shop = await newShop(directory.path)
    await using alpha = await startHost(directory.path, 'alpha')
    await using beta = await startHost(directory.path, 'beta', { join: [alpha.address] })
    await using _laptop = await joinAsLaptop(directory.path, [alpha, beta])
    await openNursery(async (nursery) => {
      const till = await nursery.startActor('till', { modules: shop.modules, on: 'alpha' })
      shop.write('price.ts', 'export const PRICE: number = 30')
      expect(await till.run(shop.priceOn)).toBe(20)
      expect(await till.run(shop.priceOn, 'beta')).toBe(20)
      nursery.cancel()
    })
  })

  test('restarts with its own code, also after its stored file was changed', async () => {
    const shop = await newShop(directory.path)
    await using alpha = await startHost(directory.path, 'alpha')
    await using _laptop = await joinAsLaptop(directory.path, [alpha])
    const stored = String(await once('alpha', shop.file)).replace('shop.ts', 'price.ts')
    if (process.getuid?.() === 0) writeFileSync(stored, 'export const PRICE: number = 10')
    expect(await once('alpha', shop.price)).toBe(20)
  })

  test("that fails to load shows the user's path, both versions and the cure", async () => {
    const price =
      "import { readFileSync } from 'node:fs'\nexport const PRICE = +readFileSync(new URL('price' + '.txt', import.meta.url))"
    const shop = await newShop(directory.path, { 'price.ts': price, 'price.txt': '20' })
    await using alpha = await startHost(directory.path, 'alpha')
    await using _laptop = await joinAsLaptop(directory.path, [alpha])
    const message = await bootFailure(shop)
    expect(message).toContain(`${shop.folder}/price.txt`)
    expect(message).toMatch(/the host has greenroom \S+ on Node \S+ the sender greenroom.*greenroom\.include/)
    expect(message).not.toContain('/trees/')
  })

  test('that reads a file which was not sent names the cure', async () => {
    const shop = await newShop(directory.path, { 'hours.txt': '9 to 5' })
    await using alpha = await startHost(directory.path, 'alpha')
    await using _laptop = await joinAsLaptop(directory.path, [alpha])
    await openPool({ modules: shop.modules, on: 'alpha', size: 1 }, async (pool) => {
      const { cause } = (await failureOf(pool.run(shop.read, 'hours.txt'))) as Error
      expect((cause as Error).stack).toMatch(/ENOENT.*\/trees\/.*greenroom\.include/)
    })
  })

  test('that imports a package which is not installed advises to install it', async () => {
    const shop = await newShop(directory.path)
    shop.write('price.ts', "import 'left-pad'\nexport const PRICE = 1")
    await using alpha = await startHost(directory.path, 'alpha')
    await using _laptop = await joinAsLaptop(directory.path, [alpha])
    const message = await bootFailure(shop)
    expect(message).toMatch(/left-pad.*Install it in the project/)
    expect(message).not.toContain('tsx')
  })

  test('is in the history with its version', async () => {
    const shop = await newShop(directory.path)
    await using alpha = await startHost(directory.path, 'alpha', { history: true })
    await using _laptop = await joinAsLaptop(directory.path, [alpha], { history: true })
    const [, version] = /trees\/(\w+)/.exec(String(await once('alpha', shop.file)))!
    await eventually('both machines have recorded it', async () => {
      const entries = (await Array.fromAsync(readHistory())).filter((entry) => 'type' in entry)
      expect(entries.find(({ type }) => type === 'code')).toMatchObject({ by: { name: 'laptop' }, data: { version } })
      const spawned = entries.filter(({ type, data }) => type === 'spawned' && data?.['code'] === version)
      return (
        spawned
          .map(({ actor }) => actor.name)
          .toSorted()
          .join() === 'alpha,laptop'
      )
    })
  })
})

describe('allowCode', () => {
  test.each([
    [{ allowCode: true }, /named mesh/],
    [{ mesh: 'm', allowCode: true, allowSpawn: false }, /implies allowSpawn/],
    [{ mesh: 'm', allowCode: { cacheMb: 0 } }, /allowCode\.cacheMb/],
  ])('refuses %o', async (options, message) => {
    await expect(joinMesh(options)).rejects.toThrow(message)
  })

  test('is for one root of a machine', async () => {
    await using _alpha = await startHost(directory.path, 'laptop')
    await expect(joinAsLaptop(directory.path, [], { allowCode: true })).rejects.toThrow(/only one|already/i)
  })
})
