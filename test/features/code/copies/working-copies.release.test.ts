import { execFileSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import fs from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { failureOf } from '../../../support/failure-of.ts'
import { deadline } from '../../../support/headroom.ts'
import { StoreHost, versionOf } from '../cache/support/store-host.ts'

const SHOP = { name: 'shop', root: '', persist: [] }

test('a store that stops while it builds a copy leaves no half copy', async () => {
  await using host = await StoreHost.start()
  const version = versionOf(Object.fromEntries(Array.from({ length: 3_000 }, (_, at) => [`${at}.js`, `${at}`])))
  const spec = { ...SHOP, version: version.id }
  await host.send(version)
  const failure = failureOf(host.store.copies.prepare(spec))
  await expect.poll(() => host.list('tmp'), { interval: 1, timeout: deadline(30_000) }).not.toEqual([])
  await host.open()
  await failure
  expect([fs.existsSync(host.store.copies.folderOf(spec)), host.list('tmp')]).toEqual([false, []])
  await host.store.copies.prepare(spec)
  expect(fs.readdirSync(host.store.copies.folderOf(spec))).toHaveLength(3_000)
})

test.skipIf(process.platform !== 'linux' || process.getuid?.() !== 0)(
  'a full disk fails a new copy whole, but no restart',
  async () => {
    const disk = fs.mkdtempSync(join(tmpdir(), 'greenroom-disk-'))
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=4m', 'tmpfs', disk])
    onTestFinished(() => {
      execFileSync('umount', [disk])
      fs.rmdirSync(disk)
    })
    await using host = await StoreHost.start(undefined, join(disk, 'code'))
    const { copies } = host.store
    const [small, large] = [versionOf({ a: 'a' }), versionOf({ a: 'a', b: randomBytes(3 * 2 ** 20) })]
    const old = { ...SHOP, version: small.id, persist: ['data'] }
    const next = { ...SHOP, version: large.id }
    for (const version of [small, large]) await host.send(version)
    await copies.prepare(old)
    await expect(copies.prepare(next, old)).rejects.toMatchObject({ code: 'CODE_STORE_FULL' })
    expect([fs.existsSync(copies.folderOf(next)), host.list('tmp')]).toEqual([false, []])

    expect(() => fs.writeFileSync(join(copies.folderOf(old), 'log'), randomBytes(2 ** 21))).toThrow('ENOSPC')
    await copies.prepare(old)
    expect((await copies.keepOnly('shop', []))[0]).toMatch(/: log$/)
  },
)
