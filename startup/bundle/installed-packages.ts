import { cacheName } from './cache-folder.ts'
import { firstChanged } from './file-checksums.ts'

// Importing node:fs as a module would also load its streams and promises.
const { existsSync, readFileSync, realpathSync } = process.getBuiltinModule('node:fs')
const { dirname } = process.getBuiltinModule('node:path')

/** A hash of the linker and of what the bundle imports. The build replaces it. */
declare const LINKER_HASH: string

/** Hundreds of imports share these folders. */
const realPaths = new Map<string, string | undefined>()

/** A package that the linker has read. The first entry of a list is greenroom itself. */
export interface LinkedPackage {
  readonly name: string
  readonly version: string
  /** List indices of the packages that it imports. */
  readonly imports: number[]
  /** The checksums of its package.json and its modules, by their paths from its folder. */
  readonly files: Record<string, number>
}

/** The first line of a script of packages, after `//`. */
export interface Header {
  readonly packages: readonly LinkedPackage[]
  /** Identifies the code, which follows on the next line. */
  readonly hash: string
}

/** The name of the cache file with the script that was linked for this install. */
export function linkedScriptName(bundle: string): string {
  return `${cacheName('packages', bundle + LINKER_HASH)}.js`
}

/**
 * Returns the first difference from what is installed. Each import is resolved from its importer as Node would, so an
 * update of a nested copy counts too.
 *
 * @param bundle the bundle's folder
 */
export function firstDifference(bundle: string, { packages }: Header): string | undefined {
  const queue = [{ folder: bundle, linked: packages[0]! }]
  const seen = new Set<string>()
  for (const importer of queue) {
    for (const index of importer.linked.imports) {
      const linked = packages[index]!
      const folder = findPackage(importer.folder, linked.name)
      if (folder === undefined) return `${linked.name} is not in node_modules`
      if (!seen.has(`${index} ${folder}`)) queue.push({ folder, linked })
      seen.add(`${index} ${folder}`)
    }
  }
  const files = queue.flatMap(({ folder, linked }) =>
    Object.entries(linked.files).map(([file, checksum]) => [`${folder}/${file}`, checksum] as const),
  )
  const changed = firstChanged(files, `${cacheName('packages', bundle)}.stamp`)
  if (changed === undefined) return undefined
  const { folder, linked } = queue.find((one) => changed === `${one.folder}/package.json`) ?? {}
  if (linked === undefined || versionOf(folder!) === linked.version) return `${changed} has changed`
  return `${linked.name} ${versionOf(folder!)} is installed, and the bundle has ${linked.version}`
}

/** The folder of the package with this list index. Its first importer comes before it in the list. */
export function folderOf(bundle: string, packages: readonly LinkedPackage[], index: number): string {
  if (index === 0) return bundle
  const importer = packages.findIndex(({ imports }) => imports.includes(index))
  return findPackage(folderOf(bundle, packages, importer), packages[index]!.name)!
}

/** Looks a package up in the node_modules of a folder and its parents. */
export function findPackage(from: string, name: string): string | undefined {
  const modules = realPath(`${from}/node_modules`)
  const folder = modules === undefined ? undefined : realPath(`${modules}/${name}`)
  return folder ?? (dirname(from) === from ? undefined : findPackage(dirname(from), name))
}

function realPath(path: string): string | undefined {
  return realPaths.getOrInsertComputed(path, () => (existsSync(path) ? realpathSync.native(path) : undefined))
}

export function versionOf(folder: string): string {
  // Node accepts a byte order mark too.
  return (JSON.parse(readFileSync(`${folder}/package.json`, 'utf8').trimStart()) as { version: string }).version
}
