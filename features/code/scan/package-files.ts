// The files of an installed package. They are not copied, as own files are, so reading them later checks them.
import { createHash } from 'node:crypto'
import { readdirSync, realpathSync, statSync, type Stats } from 'node:fs'
import { join, sep } from 'node:path'
import { GreenroomError } from '../../../node/errors/errors.ts'
import type { FileEntry } from '../format/manifest.ts'
import { isOwnCache } from '../format/own-cache.ts'
import { HASH_LENGTH, type Cache } from './cache.ts'
import { pathIn } from './encode-trees.ts'
import { pace, piecesOf } from './pace.ts'
import type { Globs } from './globs.ts'
import { statOf, type Dependency } from './resolver.ts'
import { isExecutable } from './snapshot.ts'

/** The parts of greenroom's package that hold its manual, which no host needs. */
const OWN_MANUAL = new Set(['docs', 'examples', 'bench', 'ARCHITECTURE.md', 'CHANGELOG.md', 'llms.txt'])

export interface PackageFile extends FileEntry {
  /** The file's `ctimeMs`, if any later write must change it. */
  readonly changedAt: number | undefined
}

/** Paths are absolute. */
export interface PackageFiles {
  readonly files: readonly PackageFile[]
  /** The real folder of each link. */
  readonly links: ReadonlyMap<string, string>
}

/** Lists and hashes a package, without the packages in its own `node_modules`. */
export async function packageFilesOf(
  { name, folder }: Pick<Dependency, 'name' | 'folder'>,
  cache: Cache,
  warn: (message: string) => void,
): Promise<PackageFiles> {
  const [found, links, folders] = [[] as Omit<PackageFile, 'hash'>[], new Map<string, string>(), [folder]]
  let identity = ''
  const add = (path: string, stat: Stats): void => {
    const { ino, size, mode, mtimeMs, ctimeMs } = stat
    found.push({ path, size, executable: isExecutable(mode), changedAt: hasSettled(stat) ? ctimeMs : undefined })
    identity += `${path} ${ino} ${size} ${mtimeMs} ${ctimeMs}\n`
  }
  for (const parent of folders) {
    for (const entry of readdirSync(parent, { withFileTypes: true }).toSorted((a, b) => (a.name < b.name ? -1 : 1))) {
      await pace()
      const path = parent + sep + entry.name
      if (entry.name === '.git' || (parent === folder && entry.name === 'node_modules')) continue
      if (isOwnCache(path)) continue
      if (name === 'greenroom' && parent === folder && OWN_MANUAL.has(entry.name)) continue
      if (entry.isDirectory()) folders.push(path)
      else if (entry.isFile()) add(path, statSync(path))
      else if (entry.isSymbolicLink()) {
        const stat = statOf(path)
        const real = stat === undefined ? '' : realpathSync.native(path)
        if (!(real + sep).startsWith(folder + sep)) warn(`${path} is not shipped: it links out of its package`)
        else if (stat!.isDirectory()) links.set(path, real)
        else if (stat!.isFile()) add(path, stat!)
      }
    }
  }
  let hashes = cache.get(folder, identity)
  if (hashes === undefined) {
    hashes = ''
    for (const { path } of found) hashes += await hashOf(path)
    if (found.every(({ changedAt }) => changedAt !== undefined)) cache.set(folder, identity, hashes)
  }
  const files = found.map(({ path, size, executable, changedAt }, at) => {
    return { path, hash: hashes.slice(at * HASH_LENGTH, (at + 1) * HASH_LENGTH), size, executable, changedAt }
  })
  return { files, links }
}

/** Applies `!` patterns, which name a package as `node_modules/<name>` wherever it is installed. */
export function withoutExcluded(
  { files, links }: PackageFiles,
  { name, folder }: Pick<Dependency, 'name' | 'folder'>,
  exclusions: Globs,
): PackageFiles & { readonly excluded: ReadonlySet<string> } {
  const prefix = `node_modules/${name}/`
  const excluded = new Set<string>()
  const isKept = (path: string): boolean => {
    const part = exclusions.excludedPart(prefix + pathIn(folder, path))
    if (part !== undefined) excluded.add(join(folder, part.slice(prefix.length)))
    return part === undefined
  }
  return {
    files: files.filter(({ path }) => isKept(path)),
    links: new Map([...links].filter(([path]) => isKept(path))),
    excluded,
  }
}

/** @throws GreenroomError `CODE_UNAVAILABLE` if the file has changed */
export async function* readPackageFile({ path, hash, size, changedAt }: PackageFile): AsyncGenerator<Uint8Array> {
  const changed = (): Error =>
    new GreenroomError(
      'CODE_UNAVAILABLE',
      `${path} has changed since this program first shipped it: restart the program`,
    )
  const stat = statOf(path)
  // An install may write the same bytes again. The host checks the hash too, which covers a write from here on.
  if (stat?.size !== size || (stat.ctimeMs !== changedAt && (await hashOf(path)) !== hash)) throw changed()
  let length = 0
  for await (const piece of piecesOf(path)) {
    length += piece.length
    if (length > size) break
    yield piece
  }
  if (length !== size) throw changed()
}

async function hashOf(path: string): Promise<string> {
  const hasher = createHash('sha256')
  for await (const piece of piecesOf(path)) hasher.update(piece)
  return hasher.digest('hex')
}

/** Whether a further write would change a file's times. Some file systems count only every other second. */
function hasSettled({ ctimeMs }: Stats): boolean {
  return Date.now() - ctimeMs > (ctimeMs % 1_000 === 0 ? 2_000 : 20)
}
