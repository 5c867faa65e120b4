// The files of `--assets`. A page that is open still asks for the scripts of the release that it came from.
import { join, posix } from 'node:path'
import { replaceFile } from '../../../node/files/replace-file.ts'
import { storedManifest } from '../cache/stored-version.ts'
import { type CopySpec, isWithin, outermost } from './copy-spec.ts'
import type { Copy, ShippedFile } from './copy.ts'
import { exists, isReachable } from './files.ts'
import { copyShipped } from './fill-copy.ts'

/** The end of a script's or a style's name, where bundlers put the hash of its content. */
const HASH = /(?:^|[/.-])([\w-]{8,})(?:\.chunk|\.min)?\.(?:m?js|css)$/
const NOT_FOR_PAGES = /(?:^|\/)(?:server|ssr|node_modules|migrations)\//

/**
 * Adds the files that other versions have in these folders, and that the copy lacks.
 *
 * @param folders relative to the project's root, as are the returned paths of all added files
 * @param others the newest first. One that the store has evicted adds nothing.
 */
export function keepAssets(copy: Copy, folders: readonly string[], others: readonly CopySpec[]): string[] {
  const wanted = new Map<string, ShippedFile>()
  for (const { version, root } of others.toReversed()) {
    const inTree = folders.map((folder) => posix.join(root, folder))
    for (const file of storedManifest(copy.place.folder, version)?.manifest.files ?? []) {
      if (!isWithin(file.path, inTree)) continue
      const path = copy.fromRoot(posix.relative(`/${root}`, `/${file.path}`))
      if (isFreeIn(copy, path)) wanted.set(path, { ...file, tree: version })
    }
  }
  const missing = [...wanted].filter(([path]) => !exists(join(copy.folder, path)))
  // The record comes first, so that no such file ever counts as one that the application has written.
  if (missing.length > 0)
    copy.save({ keptAssets: [...new Set([...copy.keptAssets, ...missing.map(([path]) => path)])] })
  for (const [path, file] of missing)
    replaceFile(join(copy.folder, path), (temporary) => copyShipped(copy, file, temporary))
  return [...wanted.keys()].map((path) => copy.toRoot(path))
}

function isFreeIn(copy: Copy, path: string): boolean {
  return !copy.shipped.has(path) && !isWithin(path, copy.persisted) && isReachable(copy.folder, path)
}

/** The folders in which the old version has hashed scripts or styles that the next one lacks. They are relative to the root. */
export function foldersOfVanishingAssets(old: Copy, next: Copy): string[] {
  const paths = (old.trees.at(-1)?.manifest.files ?? []).map(({ path }) => old.toRoot(path))
  const vanishing = paths.filter((path) => isHashedAsset(path) && !next.shipped.has(next.fromRoot(path)))
  const foldersWithFiles = new Set(paths.map((path) => posix.dirname(path)))
  const folders = vanishing.map((path) => {
    // A folder that holds only folders, such as SvelteKit's `immutable`, stands for all of them.
    let folder = posix.dirname(path)
    while (posix.dirname(folder) !== '.' && !foldersWithFiles.has(posix.dirname(folder))) folder = posix.dirname(folder)
    return folder
  })
  return outermost(folders.filter((folder) => !folder.startsWith('..') && folder !== '.'))
}

/** Unlike a name that a person chose, a hash mixes digits with letters, or changes its case more than once. */
function isHashedAsset(path: string): boolean {
  const word = HASH.exec(path)?.[1]?.slice(-8)
  if (word === undefined || NOT_FOR_PAGES.test(path)) return false
  return /\d[a-z]/i.test(word) || (word.match(/[A-Z]/g)?.length ?? 0) >= 3
}
