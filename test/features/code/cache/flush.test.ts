import fs from 'node:fs'
import { tmpdir } from 'node:os'
import { join, relative } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { Disk } from '../../../../features/code/cache/disk.ts'
import { treeFolder } from '../../../../features/code/cache/layout.ts'
import { packManifest } from '../../../../features/code/format/manifest-delta.ts'
import { flushInPool } from '../../../../node/files/replace-file.ts'
import { versionOf } from './support/store-host.ts'

vi.mock('../../../../node/files/replace-file.ts', { spy: true })

function newFolder(): string {
  const folder = fs.mkdtempSync(join(tmpdir(), 'greenroom-flush-'))
  onTestFinished(() => fs.rmSync(folder, { recursive: true, force: true }))
  return folder
}

function open(folder: string): Disk {
  const disk = new Disk({ folder, directory: folder })
  disk.open()
  return disk
}

/** Returns the version's id. */
async function store(disk: Disk, contents: Record<string, string>): Promise<string> {
  const { id, bytes, manifest } = versionOf(contents).manifests[0]!
  const { missing } = disk.plan(1, [id], [await packManifest(bytes)])
  const lacking = manifest.files.filter((_, at) => (missing[0]! >> at) & 1)
  disk.write(1, Buffer.from(lacking.map(({ path }) => contents[path]).join('')))
  disk.commit(1)
  return id
}

/** The flushed paths in the tree. */
async function flushed(disk: Disk, folder: string, id: string): Promise<string[]> {
  vi.mocked(flushInPool).mockClear()
  await disk.flushTree(id)
  const paths = vi.mocked(flushInPool).mock.calls.map(([path]) => relative(treeFolder(folder, id), path))
  return paths.filter((path) => !path.startsWith('..')).toSorted()
}

test('a tree flushes its folders, and only the files that no earlier tree has flushed', async () => {
  const folder = newFolder()
  const disk = open(folder)
  await store(disk, { shipped: 'never flushed' })
  expect(await flushed(disk, folder, await store(disk, { a: 'a', 'in/b': 'b' }))).toEqual(['', 'a', 'in', 'in/b'])
  const next = await store(disk, { a: 'edited', 'in/b': 'b', shipped: 'never flushed' })
  expect(await flushed(disk, folder, next)).toEqual(['', 'a', 'in', 'shipped'])
})

test('a file is flushed again after a repair, a failed flush and a restart', async () => {
  const folder = newFolder()
  const disk = open(folder)
  const id = await store(disk, { a: 'a' })
  await disk.flushTree(id)
  const file = join(treeFolder(folder, id), 'a')
  fs.chmodSync(file, 0o644)
  fs.writeFileSync(file, 'x')
  await store(disk, { a: 'a' })
  vi.mocked(flushInPool).mockRejectedValueOnce(new Error('the disk is full'))
  await expect(disk.flushTree(id)).rejects.toThrow('the disk is full')
  expect(await flushed(disk, folder, id)).toEqual(['', 'a'])
  expect(await flushed(disk, folder, id)).toEqual([''])
  expect(await flushed(open(folder), folder, id)).toEqual(['', 'a'])
})
