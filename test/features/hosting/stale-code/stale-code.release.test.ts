import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { BootFailed, moveOnAfter, openNursery, openPool, run } from '../../../../index.ts'
import { greenroom, greenroomWith } from '../../../cli/support/greenroom.ts'
import { openTerminal } from '../../../cli/support/terminal.ts'
import { shows } from '../../../cli/support/watched.ts'
import { expectNothingLeft } from '../../../support/expect-nothing-left.ts'
import { failureOf } from '../../../support/failure-of.ts'
import { fixtureScript } from '../../../support/fixture-source.ts'
import { QUIET } from '../../../support/quiet.ts'
import { useRuntimeDir } from '../../../support/runtime-dir.ts'
import { OWNER, startHost } from './support/hosts.ts'
import { captureLog, checkOut, importShop, LIBRARY, shopFiles, write } from './support/projects.ts'

const runtime = useRuntimeDir()
expectNothingLeft()

const OLD_TAX = { 'lib/tax.js': 'export const tax = 1\n' }
const MESH = ['--mesh', OWNER.mesh]

async function priceOn(price: () => number, ...on: string[]): Promise<number> {
  return await openNursery(async (nursery) => await (await nursery.runInActor({ name: 'till', on }, price)).result())
}

test('the next host is tried if one lacks a file, an export or the namespace, but not if the module throws', async () => {
  const files = shopFiles()
  captureLog()
  const { shop, price } = await importShop(checkOut(files))
  const there = checkOut(files)
  await run(async () => {
    await using _alpha = await startHost('alpha', there)
    await using _beta = await startHost('beta', checkOut(files))
    await openNursery(async (nursery) => {
      for (const name of ['one', 'two']) await nursery.startActor(name, { modules: [shop], on: 'beta' })
      for (const source of ["import './absent.js'", "import { vat } from './lib/tax.js'", 'export {}']) {
        write(there, { 'shop.js': source })
        expect(await priceOn(price, 'alpha', 'beta')).toBe(20)
      }
      nursery.cancel()
    })
    write(there, { 'shop.js': "import './absent.js'" })
    expect(await failureOf(priceOn(price, 'alpha'))).toMatchObject({
      name: BootFailed.name,
      cause: { code: 'ERR_MODULE_NOT_FOUND' },
    })
    await openNursery(async (nursery) => {
      for (const name of ['one', 'two']) await nursery.startActor(name, { modules: [shop], on: 'beta' })
      write(there, { 'shop.js': "throw new Error('no till')" })
      await expect(nursery.startActor('till', { modules: [shop], on: ['alpha', 'beta'] })).rejects.toThrow('no till')
      nursery.cancel()
    })
  }, OWNER)
})

test('a local pool that opens with fewer workers says why', async () => {
  const [files, log] = [shopFiles(), captureLog()]
  const here = checkOut(files)
  const { shop } = await importShop(here)
  const onlyOnce = "import { mkdirSync } from 'node:fs'\nmkdirSync(new URL('lock', import.meta.url))\n"
  write(here, { 'shop.js': onlyOnce + files['shop.js']! })
  await run(() =>
    openPool({ modules: [shop], size: 2 }, () => {
      expect(log).toEqual([expect.stringMatching(/a worker failed to start: .*EEXIST/)])
    }),
  )
})

test('doctor and watch show a difference until it is fixed', async () => {
  const files = shopFiles()
  captureLog()
  const { price } = await importShop(checkOut(files))
  const there = checkOut({ ...files, ...OLD_TAX })
  await run(async () => {
    await using _alpha = await startHost('alpha', there)
    await priceOn(price, 'alpha')
    expect((await greenroom('doctor', ...MESH)).stdout).toMatch(
      /warning +stale code: on alpha .*differs from that of laptop .* in shop\/lib\/tax.js\n.*--ship/,
    )
    using terminal = openTerminal(runtime.path, 140, 40, ['watch', ...MESH])
    await shows(terminal, 'alpha is stale', /alpha +stale/, 30_000)
    terminal.press('/', ...Array.from('alpha'), 'Enter', 'Enter')
    await shows(terminal, 'the file is named', /stale code +the code differs .* shop\/lib\/tax.js/)
    write(there, files)
    await shows(terminal, 'the note is gone', (screen) => !screen.includes('stale'))
    expect((await greenroom('doctor', ...MESH)).stdout).not.toContain('stale code')
  }, OWNER)
})

test('run --stale-code reaches children and placed actors, and a wrong word is refused', async () => {
  const files = {
    ...shopFiles(),
    'main.js': fixtureScript(new URL('fixtures/chain.ts', import.meta.url), LIBRARY),
  }
  const main = join(checkOut(files), 'main.js')
  await run(async () => {
    await using _alpha = await startHost('alpha', checkOut({ ...files, ...OLD_TAX }))
    await using _beta = await startHost('beta', checkOut(files))
    expect(await greenroom('run', ...MESH, main)).toMatchObject({
      code: 1,
      stderr: expect.stringMatching(/alpha.*differs/),
    })
    expect(await greenroom('run', ...MESH, '--stale-code', 'allow', main)).toEqual({
      code: 0,
      stdout: '19',
      stderr: QUIET,
    })
    expect((await greenroomWith({ GREENROOM_STALE_CODE: 'refus' }, 'run', ...MESH, main)).stderr).toContain(
      "GREENROOM_STALE_CODE 'refus' is unknown: use one of warn, refuse, allow",
    )
  }, OWNER)
})

test('a module with 9,000 files is compared, and the warning counts those that it does not name', async () => {
  const names = Array.from({ length: 9_000 }, (_, i) => `parts/a-part-with-a-rather-long-name-${i}.js`)
  const parts = (text: string): Record<string, string> => Object.fromEntries(names.map((name) => [name, text]))
  const [files, log] = [shopFiles(), captureLog()]
  const source = `${files['shop.js']}const load = () => [${names.map((name) => `import('./${name}')`).join()}]`
  const { price } = await importShop(checkOut({ ...files, ...parts('// new'), 'shop.js': source }))
  await run(async () => {
    await using _alpha = await startHost('alpha', checkOut({ ...files, ...parts('// old'), 'shop.js': source }))
    expect(await priceOn(price, 'alpha')).toBe(20)
    expect(log).toEqual([expect.stringContaining('name-7.js and 8992 more.')])
  }, OWNER)
})

test.each(['warn', 'refuse'] as const)(
  'a cancel ends a start that waits for a frozen host, with %s',
  async (staleCode) => {
    const [files, log] = [shopFiles(), captureLog()]
    const { price } = await importShop(checkOut(files))
    await run(
      async () => {
        await using alpha = await startHost('alpha', checkOut(files))
        alpha.kill('SIGSTOP')
        const { cancelled } = await moveOnAfter(500, () => priceOn(price, 'alpha')).finally(() => alpha.kill('SIGCONT'))
        expect(cancelled).toBe(true)
        expect(await priceOn(price, 'alpha')).toBe(20)
        expect(log).toEqual([])
      },
      { ...OWNER, staleCode },
    )
  },
)

test('an owner whose own file is gone says that it cannot compare', async () => {
  const [files, log] = [shopFiles(), captureLog()]
  const here = checkOut(files)
  const { price } = await importShop(here)
  rmSync(join(here, 'shop.js'))
  await run(async () => {
    await using _alpha = await startHost('alpha', checkOut(files))
    expect(await priceOn(price, 'alpha')).toBe(20)
    expect(log).toEqual([expect.stringMatching(/host alpha .*could not be compared.*ENOENT/)])
  }, OWNER)
})
