import { randomBytes } from 'node:crypto'
import fs from 'node:fs'
import { join } from 'node:path'
import { zstdCompressSync } from 'node:zlib'
import { afterAll, afterEach, beforeAll, describe, expect, test, vi } from 'vitest'
import { CODE_PLAN, CODE_PUT } from '../../../../features/code/builtins.ts'
import { packManifest } from '../../../../features/code/format/manifest-delta.ts'
import type { CodeVersion } from '../../../../features/code/format/manifest.ts'
import { CodeStore, KEEP_OFFERED_MS } from '../../../../features/code/cache/code-store.ts'
import { readStoredVersion } from '../../../../features/code/cache/stored-version.ts'
import { upload } from '../../../../features/code/transfer/upload.ts'
import { cancelScope } from '../../../../node/scopes/timeouts.ts'
import { ask, askStream } from '../../../../rpc/functions/define-builtin.ts'
import { eventually } from '../../../support/eventually.ts'
import { expectNothingLeft } from '../../../support/expect-nothing-left.ts'
import { failureOf } from '../../../support/failure-of.ts'
import { pausedAfter, StoreHost, versionOf } from './support/store-host.ts'

const MB = 2 ** 20
const ZOD = { 'node_modules/zod/index.js': 'zod', 'node_modules/zod/empty': '' }
const TO_ZOD = { links: [{ path: 'node_modules/zod', target: 'node_modules/zod', inPackages: true as const }] }

function overwrite(path: string, text: string): void {
  fs.chmodSync(path, 0o644)
  fs.writeFileSync(path, text)
}

describe('one store', () => {
  let host: StoreHost
  beforeAll(async () => {
    host = await StoreHost.start()
  })
  afterAll(async () => await host[Symbol.asyncDispose]())

  test('a version arrives as read-only trees that link to each other and to greenroom', async () => {
    const large = randomBytes(2 * MB)
    const version = versionOf({ 'my app/é.ts': 'one', 'run.sh': 'one', copy: 'one', large, last: '' }, ZOD, TO_ZOD)
    const progress = vi.fn<() => void>()
    const bytes = 2 * MB + 9
    expect(await upload(host.portal, async () => version, progress)).toMatchObject({ files: 5, bytes })
    expect(progress).toHaveBeenLastCalledWith({ bytes, totalBytes: bytes })
    expect(host.received.at(-1)).toMatchObject({ version: version.id, files: 5, bytes })
    expect(host.read(version, 'node_modules/zod/index.js')).toBe('zod')
    expect(fs.readFileSync(host.path(version, 'large')).equals(large)).toBe(true)
    const [source, script, copy] = ['my app/é.ts', 'run.sh', 'copy'].map((at) => fs.statSync(host.path(version, at)))
    expect([source!.mode & 0o700, script!.mode & 0o700, copy!.ino]).toEqual([0o400, 0o500, source!.ino])
    expect(fs.realpathSync(join(host.folder, 'node_modules/greenroom'))).toBe(process.cwd())
    expect(await host.send(version)).toMatchObject({ files: 0, sentBytes: 0 })
    await host.store.flush(version.id)

    const stored = await readStoredVersion(host.folder, version.id)
    const all = stored.manifests.flatMap(({ manifest }) => manifest.files)
    const [passedOn, sent] = await Promise.all([stored, version].map((one) => Array.fromAsync(one.read(all))))
    expect(Buffer.concat(passedOn!).equals(Buffer.concat(sent!))).toBe(true)
  })

  test('an edit of one in a thousand files sends under 10 kB, and both versions stay', async () => {
    const own = Object.fromEntries(Array.from({ length: 1_000 }, (_, at) => [`src/${at}.ts`, `export default ${at}`]))
    const [before, after] = [versionOf(own, ZOD), versionOf({ ...own, 'src/500.ts': 'edited' }, ZOD)]
    await host.send(before)
    await host.send(versionOf({ 'another project': 'in between' }))
    const { files, sentBytes } = await host.send(after)
    expect(files).toBe(1)
    expect(sentBytes).toBeLessThan(5_000)
    expect([before, after].map((one) => host.read(one, 'src/500.ts'))).toEqual(['export default 500', 'edited'])
  })

  // Security: Change a file in the code cache
  test.each<[string, (version: CodeVersion) => void]>([
    ['a file changed through its hard link', (version) => overwrite(host.path(version, 'data'), 'evil')],
    ["a package's changed file", (version) => overwrite(host.path(version, 'node_modules/zod/index.js'), 'bad')],
    ['a removed file', (version) => fs.rmSync(host.path(version, 'data'))],
    ['a removed link', (version) => fs.unlinkSync(host.path(version, 'node_modules/zod'))],
    ['a removed tree', (version) => fs.rmSync(host.path(version, ''), { recursive: true })],
    ['a cut manifest', (version) => fs.truncateSync(join(host.folder, 'manifests', version.id), 9)],
  ])('%s fails the check, and the next upload repairs it', async (name, damage) => {
    const version = versionOf({ data: 'good', name }, ZOD, TO_ZOD)
    await host.send(version)
    damage(version)
    await expect(host.store.check(version.id)).rejects.toThrow(/cannot run, because .*: ship or deploy it again/)
    await host.send(version)
    await host.store.check(version.id)
    expect([host.read(version, 'data'), host.read(version, 'node_modules/zod/index.js')]).toEqual(['good', 'zod'])
  })

  test('a file that was only touched or made executable is not damaged', async () => {
    const version = versionOf({ tool: 'same' })
    await host.send(version)
    overwrite(host.path(version, 'tool'), 'same')
    fs.chmodSync(host.path(version, 'tool'), 0o755)
    expect(await host.send(version)).toMatchObject({ sentBytes: 0 })
  })

  test("a host package is linked from the host's directory, in the sender's version only", async () => {
    const hostPackages = [{ path: 'node_modules/canvas', name: 'canvas', version: '2.0.0' }]
    const version = versionOf({ main: 'canvas' }, undefined, { hostPackages })
    await expect(host.send(version)).rejects.toThrow(/host lacks: run 'npm install canvas@2.0.0' in /)
    const installed = join(host.directory, 'node_modules/canvas/package.json')
    fs.mkdirSync(join(installed, '..'), { recursive: true })
    fs.writeFileSync(installed, '\uFEFF{"version":"2.0.0"}\r\n')
    await host.send(version)
    expect(fs.realpathSync(host.path(version, 'node_modules/canvas/package.json'))).toBe(installed)
    fs.writeFileSync(installed, '{"version":"3.0.0"}')
    await expect(host.store.check(version.id)).rejects.toThrow(/the host has 3.0.0/)
    await expect(host.send(version)).rejects.toThrow(/needs canvas 2.0.0, but the host has 3.0.0/)
  })

  test('packages for another platform are refused', async () => {
    const version = versionOf({ main: 'a' }, undefined, { platform: { os: 'aix', cpu: 'ppc64' } })
    await expect(host.send(version)).rejects.toThrow(/built for aix-ppc64/)
  })

  async function plan({ id, manifests }: CodeVersion): Promise<number> {
    return (await ask(host.portal, CODE_PLAN, [id], [await packManifest(manifests[0]!.bytes)])).id
  }

  // Security: Send other bytes than the manifest declares
  test.each<[string, unknown[], RegExp]>([
    ['other content', [zstdCompressSync('forgery!')], /does not have the hash/],
    ['too few bytes', [zstdCompressSync('decl')], /ended before the end of 'file'/],
    ['no bytes', [], /ended before|not valid zstd/],
    ['too many bytes', [zstdCompressSync(Buffer.alloc(20 * MB).fill('declared', 0, 8))], /more bytes/],
    ['much input', [randomBytes(100_000)], /more bytes/],
    ['no zstd', [Buffer.from('declared')], /not valid zstd/],
    ['text', ['declared'], /not a stream of bytes/],
  ])('an upload with %s is refused, and leaves nothing', async (_what, items, message) => {
    const before = [host.list('trees'), host.list('files'), []]
    const id = await plan(versionOf({ file: 'declared' }))
    const put = askStream(host.portal, CODE_PUT, id, ReadableStream.from(items as Uint8Array[]))
    await expect(Array.fromAsync(put)).rejects.toThrow(message)
    expect([host.list('trees'), host.list('files'), host.list('tmp')]).toEqual(before)
  })

  test('a manifest under another id, and the plan of another peer, are refused', async () => {
    const version = versionOf({ file: 'planned' })
    await expect(plan({ ...version, id: '../../a' })).rejects.toThrow(/does not have the hash/)
    const put = askStream(await host.connect(), CODE_PUT, await plan(version), ReadableStream.from([]))
    await expect(Array.fromAsync(put)).rejects.toThrow(/was not planned/)
  })

  test("the sender's own error reaches it unchanged", async () => {
    const error = new Error('the file has changed')
    const read = () => new ReadableStream<Uint8Array>({ pull: (source) => source.error(error) })
    expect(await failureOf(host.send({ ...versionOf({ file: 'unreadable' }), read }))).toBe(error)
  })
})

describe('a store of its own', () => {
  expectNothingLeft()
  afterEach(() => void vi.useRealTimers())

  // Security: Fill the host's disk
  test('a full store evicts the least recently used version, but none that is held or recent', async () => {
    await using host = await StoreHost.start(3.5 * MB)
    vi.useFakeTimers({ toFake: ['Date'], shouldAdvanceTime: true })
    const [held, used, old, next] = [1, 2, 3, 4].map(() => versionOf({ data: randomBytes(MB) }, ZOD, TO_ZOD))
    for (const version of [held, used, old]) await host.send(version!)
    await expect(host.send(next!)).rejects.toThrow(/cache is full.*--code-cache-mb/)
    host.store.hold(held!.id)
    vi.setSystemTime(Date.now() + 1_000)
    await host.send(used!)
    vi.setSystemTime(Date.now() + KEEP_OFFERED_MS)
    await expect(host.send(versionOf({ huge: Buffer.alloc(4 * MB) }))).rejects.toThrow(/full/)
    expect(host.list('trees')).toHaveLength(4)
    await host.send(next!)
    for (const version of [held, used, next]) await host.store.check(version!.id)
    expect(() => host.store.hold(old!.id)).toThrow(/not stored/)
    expect([host.list('trees').length, host.list('files').length]).toEqual([4, 5])
  })

  test('a full store evicts a weakly held version last', async () => {
    await using host = await StoreHost.start(2.5 * MB)
    vi.useFakeTimers({ toFake: ['Date'], shouldAdvanceTime: true })
    const [kept, other, third, fourth] = [1, 2, 3, 4].map(() => versionOf({ data: randomBytes(MB) }))
    for (const version of [kept, other]) await host.send(version!)
    host.store.hold(kept!.id, 'weak')
    vi.setSystemTime(Date.now() + KEEP_OFFERED_MS)
    await host.send(third!)
    expect(host.list('trees').toSorted()).toEqual([kept!.id, third!.id].toSorted())
    await host.send(fourth!)
    expect(host.list('trees').toSorted()).toEqual([third!.id, fourth!.id].toSorted())
  })

  test('a cancel frees the reservation, and a retry sends only the rest', async () => {
    await using host = await StoreHost.start(5 * MB)
    const version = versionOf({ first: randomBytes(MB), second: randomBytes(3 * MB) })
    const paused = pausedAfter(2 * MB, version)
    const { cancelled } = await cancelScope(async (scope) => {
      await upload(
        host.portal,
        async () => paused,
        ({ bytes }) => bytes > MB && scope.cancel(),
      )
    })
    expect(cancelled).toBe(true)
    await eventually('the partial file is gone', () => host.list('tmp').length === 0)
    expect(host.list('trees')).toEqual([])
    expect(await host.send(version)).toMatchObject({ files: 1 })
  })

  test('overlapping versions from several peers at once share their files, in room for one copy', async () => {
    await using host = await StoreHost.start(4 * MB)
    const packages = { ...ZOD, large: randomBytes(3 * MB) }
    const versions = ['a', 'b', 'b'].map((main) => versionOf({ main }, packages, TO_ZOD))
    const portals = await Promise.all(versions.map(async () => await host.connect()))
    await Promise.all(versions.map(async (version, at) => await host.send(version, portals[at])))
    for (const version of versions) await host.store.check(version.id)
    expect([host.list('trees').length, host.list('files').length, host.list('tmp')]).toEqual([3, 5, []])
  })

  test('a restart keeps versions, removes leftovers, and finds content that a power cut has lost', async () => {
    await using host = await StoreHost.start()
    const [kept, lost] = [versionOf({ a: 'kept' }, ZOD, TO_ZOD), versionOf({ a: 'lost' })]
    for (const version of [kept, lost]) await host.send(version)
    const before = [host.list('trees'), host.list('files'), []]
    const { mtime } = fs.statSync(host.path(lost, 'a'))
    overwrite(host.path(lost, 'a'), '\0\0\0\0')
    fs.utimesSync(host.path(lost, 'a'), mtime, mtime)
    for (const part of ['tmp', 'files', 'trees']) fs.writeFileSync(join(host.folder, part, '0'.repeat(64)), 'half')
    await host.open()
    expect([host.list('trees'), host.list('files'), host.list('tmp')]).toEqual(before)
    await host.store.check(kept.id)
    await expect(host.store.check(lost.id)).rejects.toThrow(/'a' was changed/)
    expect(await host.send(lost)).toMatchObject({ files: 1 })

    const settings = { folder: host.folder, maxBytes: MB, directory: '.' }
    await expect(CodeStore.open(settings)).rejects.toThrow(`process ${process.pid} already accepts code`)
    await host.store.close()
    fs.writeFileSync(join(host.folder, 'format'), '2\n')
    fs.writeFileSync(join(host.folder, 'tmp', 'of a newer release'), '')
    const listed = fs.readdirSync(host.folder)
    await expect(CodeStore.open(settings)).rejects.toThrow(/format 2.*upgrade greenroom/)
    expect([fs.readdirSync(host.folder), host.list('tmp')]).toEqual([listed, ['of a newer release']])
  })
})
