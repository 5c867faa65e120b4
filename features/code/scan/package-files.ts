// The files of an installed package, and a cache of their hashes.
import { createHash } from 'node:crypto'
import {
  mkdirSync,
  readFileSync,
  readdirSync,
  realpathSync,
  rmSync,
  statSync,
  writeFileSync,
  type Stats,
} from 'node:fs'
import { join, sep } from 'node:path'
import type { FileEntry } from '../format/manifest.ts'
import { pace, piecesOf } from './pace.ts'
import { statOf } from './resolver.ts'
import { isExecutable } from './snapshot.ts'

/** Packages whose hashes are kept between runs. Beyond it, the older half is removed. @limit Internal */
const MAX_CACHED_PACKAGES = 8_192
const HASH_LENGTH = 64

/** Paths are absolute. */
export interface PackageFiles {
  readonly files: readonly FileEntry[]
  /** The real folder of each link. */
  readonly links: ReadonlyMap<string, string>
}

export interface PackageFilesOptions {
  readonly cacheFolder?: string | undefined
  readonly signal: AbortSignal
  warn(message: string): void
}

/** Lists and hashes a package, without the packages in its own `node_modules`. */
export async function packageFilesOf(folder: string, options: PackageFilesOptions): Promise<PackageFiles> {
  const { cacheFolder, signal } = options
  const [stats, links, folders] = [new Map<string, Stats>(), new Map<string, string>(), [folder]]
  for (const parent of folders) {
    for (const entry of readdirSync(parent, { withFileTypes: true }).toSorted((a, b) => (a.name < b.name ? -1 : 1))) {
      await pace()
      const path = parent + sep + entry.name
      if (entry.name === '.git' || (parent === folder && entry.name === 'node_modules')) continue
      if (entry.isDirectory()) folders.push(path)
      else if (entry.isFile()) stats.set(path, statSync(path))
      else if (entry.isSymbolicLink()) {
        const stat = statOf(path)
        const real = stat && realpathSync.native(path)
        if (!`${real}${sep}`.startsWith(folder + sep))
          options.warn(`${path} is not shipped: it links out of its package`)
        else if (stat!.isDirectory()) links.set(path, real!)
        else if (stat!.isFile()) stats.set(path, stat!)
      }
    }
  }
  const cache = cacheFolder === undefined ? undefined : join(cacheFolder, sha256(folder))
  const identity = [...stats].map(([path, s]) => `${path} ${s.ino} ${s.size} ${s.mtimeMs} ${s.ctimeMs}`).join('\n')
  let hashes = cache === undefined ? undefined : readCache(cache, identity)
  if (hashes === undefined) {
    const isSettled = [...stats.values()].every(hasSettled)
    hashes = ''
    for (const [path, { size }] of stats) {
      signal.throwIfAborted()
      const hasher = createHash('sha256')
      for await (const piece of piecesOf(path, size)) hasher.update(piece)
      hashes += hasher.digest('hex')
    }
    if (cache !== undefined && isSettled) writeCache(cacheFolder!, cache, sha256(identity + hashes) + hashes)
  }
  const files = [...stats].map(([path, { size, mode }], at) => {
    const hash = hashes.slice(at * HASH_LENGTH, (at + 1) * HASH_LENGTH)
    return { path, hash, size, executable: isExecutable(mode) }
  })
  return { files, links }
}

/** Keeps the cache within its bound. */
export async function trimCache(cacheFolder: string): Promise<void> {
  try {
    const names = readdirSync(cacheFolder)
    if (names.length <= MAX_CACHED_PACKAGES) return
    const files = names.filter((name) => /^[\da-f]{64}/.test(name)).map((name) => join(cacheFolder, name))
    const aged = files.map((file) => ({ file, at: statOf(file)?.mtimeMs ?? 0 })).toSorted((a, b) => b.at - a.at)
    for (const { file } of aged.slice(MAX_CACHED_PACKAGES / 2)) {
      await pace()
      rmSync(file, { force: true })
    }
  } catch {
    // A scan works without its cache.
  }
}

/** Whether a further write would change a file's times. Some file systems count only every other second. */
function hasSettled({ ctimeMs }: Stats): boolean {
  return Date.now() - ctimeMs > (ctimeMs % 1_000 === 0 ? 2_000 : 20)
}

/** A cache file begins with a checksum of the files' identities and its hashes, so a stale or damaged one is a miss. */
function readCache(file: string, identity: string): string | undefined {
  try {
    const text = readFileSync(file, 'latin1')
    const hashes = text.slice(HASH_LENGTH)
    return text.startsWith(sha256(identity + hashes)) ? hashes : undefined
  } catch {
    return undefined
  }
}

/** Needs no lock and no rename: a reader ignores a file that is half written or mixed. */
function writeCache(folder: string, file: string, text: string): void {
  try {
    mkdirSync(folder, { recursive: true, mode: 0o700 })
    writeFileSync(file, text, { mode: 0o600 })
  } catch {
    // A scan works without its cache.
  }
}

function sha256(text: string): string {
  return createHash('sha256').update(text).digest('hex')
}
