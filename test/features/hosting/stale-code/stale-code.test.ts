import { rmSync, statSync, utimesSync } from 'node:fs'
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { expect, test } from 'vitest'
import { COMPARE_CODE } from '../../../../features/hosting/stale-code/builtins.ts'
import { readSource } from '../../../../features/hosting/stale-code/read-source.ts'
import { type ExposedModule, openNursery, openPool } from '../../../../index.ts'
import { issueGrant, machineId } from '../../../../admin.ts'
import { readVitals } from '../../../../observe.ts'
import { ask } from '../../../../rpc/functions/define-builtin.ts'
import { openTestMesh, type TestActor, type TestMesh } from '../../../../testing/index.ts'
import { eventually } from '../../../support/eventually.ts'
import { expectNothingLeft } from '../../../support/expect-nothing-left.ts'
import { captureLog, checkOut, importShop, install, shopFiles, write } from './support/projects.ts'

expectNothingLeft()

const OLD_TAX = { 'lib/tax.js': 'export const tax = 1\n' }

async function host(mesh: TestMesh, name: string, directory: string): Promise<TestActor> {
  return await mesh.startActor(name, { allowSpawn: { directory } })
}

/** Starts and stops an actor, and returns the name of its host. */
async function place(owner: Pick<TestActor, 'act'>, module: ExposedModule | string, ...on: string[]): Promise<unknown> {
  let name: string | undefined
  await owner.act(() =>
    openNursery(async (nursery) => {
      await nursery.startActor('till', { modules: [module], on })
      name = nursery.report.children[0]!.hostingRoot?.name
      nursery.cancel()
    }),
  )
  return name
}

async function staleCodeOf(mesh: TestMesh, { portal }: TestActor): Promise<unknown> {
  return (await mesh.act(() => readVitals(portal, { brief: true }))).staleCode
}

test('an owner warns once for each difference, names host and files, and sees the host change', async () => {
  const [files, log] = [shopFiles(), captureLog()]
  const { shop } = await importShop(checkOut(files))
  const windows = Object.entries(files).map(([path, text]) => [path, `\uFEFF${text.replaceAll('\n', '\r\n')}`])
  const there = checkOut({ ...Object.fromEntries(windows), 'node_modules/zoo/index.js': '// another version' })
  await using mesh = await openTestMesh({ staleCode: 'warn' })
  await host(mesh, 'alpha', there)
  await place(mesh, shop, 'alpha')
  expect(log).toEqual([])

  write(there, { ...OLD_TAX, 'prices/index.js': 'export const base = 9' })
  await Promise.all([place(mesh, shop, 'alpha'), place(mesh, shop, 'alpha')])
  expect(log.splice(0)).toEqual([
    expect.stringMatching(/WARN.*host alpha .*differs .* in prices\/index.js, shop\/lib\/tax.js\..*copy.*run --ship/i),
  ])
  rmSync(join(there, 'lib/tax.js'))
  await place(mesh, shop, 'alpha')
  expect(log.splice(0)).toEqual([expect.stringContaining('shop/lib/tax.js (missing).')])

  write(there, files)
  await place(mesh, shop, 'alpha')
  write(there, { 'prices/index.js': 'export const base = 9' })
  await place(mesh, shop, 'alpha')
  expect(log).toEqual([expect.stringContaining(' in prices/index.js.')])
})

test('a module is compared where it is an installed package, on either side', async () => {
  const [files, log] = [shopFiles(), captureLog()]
  const there = install(files)
  await using mesh = await openTestMesh({ staleCode: 'warn' })
  await host(mesh, 'alpha', there)
  const { shop } = await importShop(checkOut(files))
  await place(mesh, shop, 'alpha')
  expect(log).toEqual([])
  write(there, { 'node_modules/prices/index.js': '' })
  await place(mesh, shop, 'alpha')
  expect(log.splice(0)).toEqual([expect.stringContaining(' in prices/index.js.')])

  const others = shopFiles()
  const installed = await importShop(join(install(others), 'node_modules/shop'))
  await host(mesh, 'beta', checkOut({ ...others, ...OLD_TAX, 'prices/index.js': '' }))
  await place(mesh, installed.shop, 'beta')
  expect(log).toEqual([expect.stringContaining(' in shop/lib/tax.js.')])
})

test('an owner compares the code that it runs, and says to restart once its files are newer', async () => {
  const [files, log] = [shopFiles(), captureLog()]
  const [here, there] = [checkOut(files), checkOut(files)]
  const { shop } = await importShop(here)
  await using mesh = await openTestMesh({ staleCode: 'warn' })
  await host(mesh, 'alpha', there)
  await place(mesh, shop, 'alpha')
  write(here, { 'lib/tax.js': 'export const tax = 3' })
  await place(mesh, shop, 'alpha')
  expect(log).toEqual([])
  write(there, { 'lib/tax.js': 'export const tax = 3' })
  await place(mesh, shop, 'alpha')
  expect(log).toEqual([expect.stringMatching(/tax.js has changed here since this program started, so restart/)])
})

test.each([false, true])('an edit after the import is refused, with ship: %s', async (ship) => {
  const files = shopFiles()
  captureLog()
  const here = checkOut(files)
  const { shop } = await importShop(here)
  const importedAt = Date.now()
  await eventually('the edit is newer', () => {
    write(here, OLD_TAX)
    return statSync(join(here, 'lib/tax.js')).mtimeMs > importedAt + 1
  })
  await using mesh = await openTestMesh({ mesh: 'shop', ship })
  const directory = checkOut({ ...files, ...OLD_TAX })
  await mesh.startActor('alpha', { allowSpawn: { directory }, allowCode: ship, ship: false })
  await expect(place(mesh, shop, 'alpha')).rejects.toThrow(/shop\/lib\/tax.js has changed .* restart/)
})

test('a file whose time lies in the future is no edit', async () => {
  const [files, log] = [shopFiles(), captureLog()]
  const here = checkOut(files)
  const tomorrow = new Date(Date.now() + 86_400_000)
  utimesSync(join(here, 'lib/tax.js'), tomorrow, tomorrow)
  const { shop } = await importShop(here)
  await using mesh = await openTestMesh()
  await host(mesh, 'alpha', checkOut(files))
  expect(await place(mesh, shop, 'alpha')).toBe('alpha')
  expect(log).toEqual([])
})

test("by default the next host is tried, a pool returns to a fixed one, and 'allow' and strings compare nothing", async () => {
  const [files, log] = [shopFiles(), captureLog()]
  const { shop } = await importShop(checkOut(files))
  const there = checkOut({ ...files, ...OLD_TAX })
  await using mesh = await openTestMesh()
  await host(mesh, 'alpha', there)
  await host(mesh, 'beta', checkOut(files))
  expect(await place(await mesh.startActor('careless', { staleCode: 'allow' }), shop, 'alpha')).toBe('alpha')
  write(there, { 'other.js': shopFiles()['shop.js']! })
  expect(await place(mesh, './other.js', 'alpha')).toBe('alpha')
  expect(log).toEqual([])

  await expect(place(mesh, shop, 'alpha')).rejects.toThrow(/alpha.*differs.*shop\/lib\/tax.js.*--ship/)
  await mesh.act(() =>
    openPool({ modules: [shop], on: ['alpha', 'beta'], size: 2 }, async (pool) => {
      const hosts = (): string => String(pool.workers.map((worker) => worker.hostingRoot!.name).toSorted())
      expect(hosts()).toBe('beta,beta')
      // By now alpha has fewer actors, and is tried first.
      expect(await place(mesh, shop, 'alpha', 'beta')).toBe('beta')
      write(there, files)
      await eventually('a worker has moved', () => hosts() === 'alpha,beta', 15_000)
    }),
  )
  expect(log.filter((line) => line.includes('nursery: host alpha'))).toHaveLength(1)
})

test("a host's vitals list a difference until the files are the same and the old actors have ended", async () => {
  const files = shopFiles()
  captureLog()
  const { shop } = await importShop(checkOut(files))
  const there = checkOut({ ...files, ...OLD_TAX })
  await using mesh = await openTestMesh({ staleCode: 'warn' })
  const alpha = await host(mesh, 'alpha', there)
  const lists = async (stale: unknown): Promise<boolean> =>
    await eventually('the vitals follow', async () => isDeepStrictEqual(await staleCodeOf(mesh, alpha), stale))
  const owner = await mesh.startActor('laptop', { staleCode: 'warn' })
  const stale = {
    owner: { name: 'laptop', id: owner.id },
    module: 'shop/shop.js',
    files: ['shop/lib/tax.js'],
    leftOut: 0,
  }
  await owner.act(() =>
    openNursery(async (nursery) => {
      const old = await nursery.startActor('old', { modules: [shop], on: 'alpha' })
      await lists([{ ...stale, needsRestart: false }])
      write(there, files)
      await nursery.startActor('new', { modules: [shop], on: 'alpha' })
      await lists([{ ...stale, needsRestart: true }])
      await old.cancelActor()
      await lists(undefined)
      nursery.cancel()
    }),
  )

  write(there, OLD_TAX)
  await place(owner, shop, 'alpha')
  await owner.leave()
  await lists([{ ...stale, needsRestart: false }])
  write(there, { 'lib/tax.js': 'export const tax = 3' })
  await lists(undefined)
})

test('a root compares with its own hosting directory, and with a host that has granted it only spawn', async () => {
  const [files, log] = [shopFiles(), captureLog()]
  const { shop } = await importShop(checkOut(files))
  const allowSpawn = { directory: checkOut({ ...files, ...OLD_TAX }) }
  await using mesh = await openTestMesh({ mesh: 'shop', allowSpawn, staleCode: 'warn' })
  const alpha = await mesh.startActor('alpha', { allowSpawn, grants: 'required' })
  const to = await mesh.act(machineId)
  await alpha.act(() => issueGrant({ to, can: 'spawn' }))
  for (const name of ['test', 'alpha']) {
    await place(mesh, shop, name)
    expect(log.splice(0)).toEqual([expect.stringMatching(`host ${name} .*differs`)])
  }
})

// Security: Read or probe a host's files through the code comparison
test('a comparison reveals nothing of files that the module does not import, and needs the right to spawn', async () => {
  const files = { ...shopFiles(), 'secret.json': '"1234"', '.env': 'PIN=1234' }
  const there = checkOut(files)
  await using mesh = await openTestMesh({ mesh: 'shop' })
  const alpha = await host(mesh, 'alpha', there)
  const compare = async (at: TestActor, name: string, ...specifiers: string[]): Promise<unknown> => {
    const { digest } = await readSource(join(there, 'shop.js'))
    const imported = specifiers.map((specifier) => ({
      name: specifier,
      digest,
      via: { from: 0, specifier, kind: 'import' as const },
    }))
    return await mesh.act(() => ask(at.portal, COMPARE_CODE, { namespace: '', files: [{ name, digest }, ...imported] }))
  }
  expect(await compare(alpha, './shop.js', './secret.json', './absent.json', join(there, 'secret.json'))).toEqual([])
  const answer = await compare(alpha, './shop.js', './lib/tax.js')
  expect(answer).toEqual([
    { file: 1, mark: expect.not.stringContaining((await readSource(join(there, 'lib/tax.js'))).digest) },
  ])
  for (const name of ['./.env', './secret.json', './absent.json'])
    await expect(compare(alpha, name)).rejects.toThrow('only JavaScript and TypeScript')
  for (const name of ['../shop.js', join(there, 'shop.js')])
    await expect(compare(alpha, name)).rejects.toThrow('by package and path')
  await expect(compare(await mesh.startActor('plain'), './shop.js')).rejects.toThrow('allowSpawn is off')
  const guarded = await mesh.startActor('guarded', { allowSpawn: { directory: there }, grants: 'required' })
  await expect(compare(guarded, './shop.js')).rejects.toThrow(/spawn/)
})

test('a pool logs each new reason why a worker does not start, and names the host', async () => {
  const [files, log] = [shopFiles(), captureLog()]
  const { shop } = await importShop(checkOut(files))
  const there = checkOut({ ...files, ...OLD_TAX })
  await using mesh = await openTestMesh()
  await host(mesh, 'alpha', there)
  await host(mesh, 'beta', checkOut(files))
  const failures = (): string[] => log.filter((line) => line.includes('a worker failed to start on alpha'))
  await mesh.act(() =>
    openPool({ modules: [shop], on: ['alpha', 'beta'], size: 4 }, async () => {
      rmSync(join(there, 'shop.js'))
      await eventually('the second reason is logged', () => failures().length > 1, 15_000)
    }),
  )
  expect(failures()).toEqual([expect.stringContaining('differs'), expect.stringContaining('was not found')])
})
