// Importing node:fs as a module would also load its streams and promises.
const { existsSync, readFileSync, realpathSync, statSync } = process.getBuiltinModule('node:fs')
const { dirname } = process.getBuiltinModule('node:path')

/** Hundreds of imports share these folders. */
const realPaths = new Map<string, string | undefined>()

/** A package that the linker has read. The first entry of a list is greenroom itself. */
export interface LinkedPackage {
  readonly name: string
  readonly version: string
  /** List indices of the packages that it imports. */
  readonly imports: number[]
  /** The {@link stampOf} each module, by its path from the package's folder. */
  readonly files: Record<string, string>
}

/** The first line of a script of packages, after `//`. */
export interface Header {
  readonly packages: readonly LinkedPackage[]
  /** Whether it was linked for this install, so that the stamps include modification times. */
  readonly isLocal: boolean
  /** Identifies the code, which follows on the next line. */
  readonly hash: string
}

/**
 * Returns the first difference from what is installed. Each import is resolved from its importer as Node would, so an
 * update of a nested copy counts too.
 *
 * @param bundle the bundle's folder
 */
export function firstDifference(bundle: string, { packages, isLocal }: Header): string | undefined {
  const queue = [{ folder: bundle, imports: packages[0]!.imports }]
  const checked = new Set<string>()
  for (const importer of queue) {
    for (const index of importer.imports) {
      const { name, version, imports, files } = packages[index]!
      const folder = findPackage(importer.folder, name)
      if (folder === undefined) return `${name} is not in node_modules`
      if (checked.has(`${index} ${folder}`)) continue
      checked.add(`${index} ${folder}`)
      const installed = manifestOf(folder).version
      if (installed !== version) return `${name} ${installed} is installed, and the bundle has ${version}`
      const patched = Object.keys(files).find((file) => stampOf(`${folder}/${file}`, isLocal) !== files[file])
      if (patched !== undefined) return `${name}/${patched} has changed`
      queue.push({ folder, imports })
    }
  }
  return undefined
}

/** The folder of the package with this list index. Its first importer comes before it in the list. */
export function folderOf(bundle: string, packages: readonly LinkedPackage[], index: number): string {
  if (index === 0) return bundle
  const importer = packages.findIndex(({ imports }) => imports.includes(index))
  return findPackage(folderOf(bundle, packages, importer), packages[index]!.name)!
}

/** A file's size and time, so that a patch counts although it keeps the version. */
export function stampOf(file: string, withTime: boolean): string {
  const { size, mtimeMs = 0 } = statSync(file, { throwIfNoEntry: false }) ?? {}
  // Container images keep only whole seconds.
  return withTime ? `${size} ${Math.floor(mtimeMs / 1000)}` : `${size}`
}

/** Looks a package up in the node_modules of a folder and its parents. */
export function findPackage(from: string, name: string): string | undefined {
  const modules = realPath(`${from}/node_modules`)
  const folder = modules === undefined ? undefined : realPath(`${modules}/${name}`)
  return folder ?? (dirname(from) === from ? undefined : findPackage(dirname(from), name))
}

function realPath(path: string): string | undefined {
  if (!realPaths.has(path)) realPaths.set(path, existsSync(path) ? realpathSync.native(path) : undefined)
  return realPaths.get(path)
}

export function manifestOf(folder: string): { readonly version: string; readonly sideEffects?: unknown } {
  // Node accepts a byte order mark too.
  return JSON.parse(readFileSync(`${folder}/package.json`, 'utf8').trimStart()) as { version: string }
}
