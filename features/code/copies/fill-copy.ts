// Puts files into working copies.
import fs from 'node:fs'
import { dirname, join, relative, sep } from 'node:path'
import { replaceFile } from '../../../node/files/replace-file.ts'
import { foldersOf } from '../format/read-manifest.ts'
import { treeFolder } from '../cache/layout.ts'
import { linksOf } from '../cache/trees.ts'
import { isWithin } from './copy-spec.ts'
import { type Copy, linkPaths, type ShippedFile } from './copy.ts'
import { databaseOf, exists, isReachable, listFiles, makeParent, remove } from './files.ts'

/** Generators such as Prisma's rewrite these folders at each start, while the replaced copy still runs. */
const GENERATED = /(?:^|\/)node_modules\/\.(?!pnpm\/)/

/** Lays out a copy's version in the new folder `aside`. Returns the copy's times, and the paths that need a flush. */
export function fillCopy(copy: Copy, aside: string, replaced?: Copy): { times: number[]; unflushed: string[] } {
  const { persisted } = copy
  const times = new Set([copy.time])
  const unflushed: string[] = []
  // As in a tree, no call overwrites a path and links come last, so nothing is written through a link.
  for (const folder of new Set(copy.trees.flatMap(({ manifest }) => [...foldersOf(manifest)]))) {
    if (isWithin(folder, persisted)) continue
    fs.mkdirSync(join(aside, folder))
    unflushed.push(join(aside, folder))
  }
  for (const file of copy.shipped.values()) {
    if (isWithin(file.path, persisted)) continue
    const path = aside + sep + file.path
    const isPackage = file.tree !== copy.record.version
    const reusedTime = isPackage && replaced !== undefined ? reuse(replaced, file, path) : undefined
    if (reusedTime === undefined) {
      copyShipped(copy, file, path)
      unflushed.push(path)
    } else times.add(reusedTime)
  }
  addLinks(copy, aside)
  return { times: [...times], unflushed }
}

/** Brings back the shipped files and links that were removed from a copy. */
export function refillCopy(copy: Copy): void {
  const { folder, persisted } = copy
  for (const [path, file] of copy.shipped) {
    if (isWithin(path, persisted) || exists(join(folder, databaseOf(path))) || !isReachable(folder, path)) continue
    replaceFile(join(folder, path), (temporary) => copyShipped(copy, file, temporary))
  }
  addLinks(copy, folder)
}

/** Makes a writable file that shares no inode with the store. */
export function copyShipped(copy: Copy, file: ShippedFile, to: string): void {
  const stored = treeFolder(copy.place.folder, file.tree) + sep + file.path
  fs.copyFileSync(stored, to, fs.constants.COPYFILE_EXCL | fs.constants.COPYFILE_FICLONE)
  fs.chmodSync(to, file.executable ? 0o755 : 0o644)
  fs.utimesSync(to, copy.time, copy.time)
}

/** Puts the files that this version wrote when it last ran over the shipped ones. Returns the folders to flush. */
export function restoreLeftovers(left: Copy, aside: string): string[] {
  const written = new Set(listFiles(left.folder))
  if (written.size === 0) return []
  for (const path of left.shipped.keys()) if (written.has(databaseOf(path))) remove(join(aside, path))
  const folders = new Set<string>()
  for (const path of written) {
    // The application may have put a folder in the place of a shipped link or file.
    let inTheWay = path
    while (!isReachable(aside, inTheWay)) inTheWay = dirname(inTheWay)
    remove(join(aside, inTheWay))

    const [from, to] = [join(left.folder, path), join(aside, path)]
    makeParent(to)
    if (fs.lstatSync(from).isSymbolicLink()) fs.symlinkSync(fs.readlinkSync(from), to)
    else fs.linkSync(from, to)
    folders.add(dirname(to))
  }
  return [...folders]
}

/** Up to 0.3.0, deployments ran in the store's trees. Copies the files that they added there, except `skipped`. */
export function copyAddedFiles(copy: Copy, aside: string, skipped: readonly string[]): void {
  for (const tree of copy.trees) {
    const top = treeFolder(copy.place.folder, tree.id)
    const links = new Set(linkPaths(copy.place, tree))
    for (const path of listFiles(top)) {
      if (copy.shipped.has(path) || links.has(path) || isWithin(databaseOf(path), skipped)) continue
      const options = { preserveTimestamps: true, verbatimSymlinks: true }
      replaceFile(join(aside, path), (temporary) => fs.cpSync(join(top, path), temporary, options))
    }
  }
}

/** Hard-links the replaced copy's file, if it is the same and untouched. Returns its time. */
function reuse(replaced: Copy, file: ShippedFile, to: string): number | undefined {
  const old = replaced.shipped.get(file.path)
  if (old?.hash !== file.hash || old.executable !== file.executable || GENERATED.test(file.path)) return undefined
  const time = replaced.untouchedTime(file.path)
  if (time !== undefined) fs.linkSync(replaced.folder + sep + file.path, to)
  return time
}

function addLinks(copy: Copy, top: string): void {
  const trees = copy.trees.map(({ id }) => treeFolder(copy.place.folder, id))
  for (const [path, stored] of copy.trees.flatMap((tree) => linksOf(copy.place, tree))) {
    // Most links between the two trees lead to their own path, where the copy has the folder itself.
    if (exists(join(top, path)) || isWithin(path, copy.persisted) || !isReachable(top, path)) continue
    const tree = trees.find((one) => (stored + sep).startsWith(one + sep))
    const target = tree === undefined ? stored : join(copy.folder, relative(tree, stored))
    // Windows needs a privilege for relative links.
    const isRelative = tree !== undefined && process.platform !== 'win32'
    const text = isRelative ? relative(dirname(join(copy.folder, path)), target) || '.' : target
    makeParent(join(top, path))
    fs.symlinkSync(text, join(top, path), 'junction')
  }
}
