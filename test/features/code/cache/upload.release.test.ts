import { createHash, randomBytes } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { CODE_PLAN } from '../../../../features/code/builtins.ts'
import { encodeManifest } from '../../../../features/code/format/manifest.ts'
import { packManifest } from '../../../../features/code/format/manifest-delta.ts'
import { MAX_UPLOADS } from '../../../../features/code/transfer/receiver.ts'
import { UPLOAD_STALL_MS } from '../../../../features/code/transfer/stall.ts'
import { ask } from '../../../../rpc/functions/define-builtin.ts'
import { canMount, mountSmallDisk } from '../../../discovery/rendezvous/support/small-disk.ts'
import { eventually } from '../../../support/eventually.ts'
import { expectNothingLeft } from '../../../support/expect-nothing-left.ts'
import { deadline } from '../../../support/headroom.ts'
import { useRuntimeDir } from '../../../support/runtime-dir.ts'
import { type SlowLink, startSlowLink } from '../../../support/slow-link.ts'
import { contentsOf, startHost } from './support/host-process.ts'
import { pausedAfter, StoreHost, versionOf } from './support/store-host.ts'

const MB = 2 ** 20

describe('a host in its own process', () => {
  const runtime = useRuntimeDir()
  expectNothingLeft()

  test.runIf(canMount)(
    'a full disk fails an upload with the cure, leaves nothing, and harms no later one',
    async () => {
      await using disk = await mountSmallDisk(join(runtime.path, 'disk'))
      await using host = await startHost(join(runtime.path, 'disk', 'code'), disk.command)
      const folder = join(disk.path, 'code')
      const expectFull = async (sending: Promise<unknown>): Promise<void> => {
        await expect(sending).rejects.toThrow(/the disk of .* is full.*free some space/i)
        expect(contentsOf(folder)).toEqual([])
      }
      await expectFull(host.send(versionOf({ large: randomBytes(2 * MB) })))

      // The disk fills up after the room was reserved.
      const version = versionOf({ first: randomBytes(200_000), second: randomBytes(600_000) })
      const paused = pausedAfter(600_000, version)
      const sending = host.send(paused)
      await eventually('it is half stored', () => contentsOf(folder).length === 2)
      disk.fill('bytes')
      paused.resume()
      await expectFull(sending)
      disk.free()

      // Its 200 inodes suffice for the tree of packages, but not for the second one.
      const own = Object.fromEntries(Array.from({ length: 150 }, (_, at) => [`${at}/file`, 'same']))
      await expectFull(host.send(versionOf(own, { package: 'fits' })))
      expect(await host.send(version)).toMatchObject({ files: 2 })
    },
  )

  test.runIf(process.platform === 'linux')('memory does not grow with the size of an upload', async () => {
    await using host = await startHost(join(runtime.path, 'code'))
    const piece = randomBytes(16 * MB)
    const peaksAfter = async (pieces: number): Promise<number[]> => {
      const hash = createHash('sha256')
      for (let at = 0; at < pieces; at++) hash.update(piece)
      const files = [{ path: 'large', hash: hash.digest('hex'), size: pieces * piece.length }]
      const manifest = encodeManifest({ format: 1, files, links: [], hostPackages: [] })
      async function* read(): AsyncGenerator<Uint8Array> {
        for (let at = 0; at < pieces * 16; at++) yield piece.subarray((at % 16) * MB, ((at % 16) + 1) * MB)
      }
      await host.send({ id: manifest.id, manifests: [manifest], read })
      const peakOf = (pid?: number) => Number(/VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))![1])
      return [process.pid, host.child.pid].map((pid) => peakOf(pid) / 1_024)
    }
    const small = await peaksAfter(12)
    const large = await peaksAfter(32)
    for (const side of [0, 1]) expect(large[side]! - small[side]!).toBeLessThan(100)
  })
})

test('a file with more copies than a file system has hard links arrives', async () => {
  await using host = await StoreHost.start()
  const version = versionOf(Object.fromEntries(Array.from({ length: 70_000 }, (_, at) => [`${at % 99}/${at}`, 'same'])))
  expect(await host.send(version)).toMatchObject({ files: 1 })
  await expect(host.store.check(version.id)).resolves.toBeUndefined()
})

describe.concurrent('the stall timeout', { timeout: deadline(3 * UPLOAD_STALL_MS) }, () => {
  test('spares an upload that takes longer, on a slow link', async () => {
    await using host = await StoreHost.start()
    let link: SlowLink | undefined
    const portal = await host.connect(async (target) => {
      const port = Number(target.addresses.map((address) => /\/tcp\/(\d+)/.exec(address)?.[1]).find(Boolean))
      link = await startSlowLink({ roundTripMs: 100, megabits: 0.25 }, () => ({ host: '127.0.0.1', port }))
      return { ...target, addresses: [`/ip4/127.0.0.1/tcp/${link.port}`] }
    })
    using _link = link
    const start = performance.now()
    expect(await host.send(versionOf({ data: randomBytes(2.25 * MB) }), portal)).toMatchObject({ files: 1 })
    expect(performance.now() - start).toBeGreaterThan(UPLOAD_STALL_MS)
  })

  test('ends an upload that has stopped, and gives its room to the one that waited', async () => {
    await using host = await StoreHost.start(4 * MB)
    const stopped = host.send(pausedAfter(MB, versionOf({ data: randomBytes(3 * MB) }))).catch(String)
    await eventually('it has begun', () => host.list('tmp').length === 1)
    expect(await host.send(versionOf({ data: randomBytes(3 * MB) }))).toMatchObject({ files: 1 })
    expect(await stopped).toMatch(/no progress/)
    expect(host.list('tmp')).toEqual([])
  })

  test('frees the places of uploads that were planned and never sent', async () => {
    await using host = await StoreHost.start()
    const version = versionOf({ a: 'a' })
    const packed = await packManifest(version.manifests[0]!.bytes)
    for (let at = 0; at < MAX_UPLOADS; at++) await ask(host.portal, CODE_PLAN, [version.id], [packed])
    await expect(host.send(version)).rejects.toThrow(/MAX_UPLOADS/)
    await eventually('there is a place', async () => await host.send(version), 2 * UPLOAD_STALL_MS)
  })

  test.skipIf(process.platform === 'win32')('ends the wait for a frozen host', async () => {
    await using folder = await StoreHost.start()
    await using host = await startHost(join(folder.directory, 'code'))
    await host.send(versionOf({ a: 'a' }))
    host.child.kill('SIGSTOP')
    const failure = await host.send(versionOf({ a: 'b' })).catch((error: unknown) => error)
    host.child.kill('SIGCONT')
    expect(failure).toMatchObject({ code: expect.stringMatching(/CODE_STALLED|ACTOR_DIED/) as string })
  })
})
