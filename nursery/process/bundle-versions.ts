// The command and `greenroom/bundled` load this file before anything else, so it imports nothing of the library.
// Importing node:fs as a module would also load its streams and promises.
const { existsSync, readFileSync, realpathSync } = process.getBuiltinModule('node:fs')
const { dirname, join } = process.getBuiltinModule('node:path')

/** The file in the bundle's folder that holds its list of {@link BundledPackage}. */
export const BUNDLE_MANIFEST = 'packages.json'

/** A package in the boot bundle. The first entry of the list is greenroom itself. */
export interface BundledPackage {
  readonly name: string
  readonly version: string
  /** List indices of the packages that it imports. */
  readonly imports: readonly number[]
}

/**
 * Says why the bundle must not be used, or returns undefined if it holds the code that is installed. Each import is
 * resolved from its importer as Node would, so an update of a nested copy counts too.
 *
 * @param bundle the bundle's folder
 */
export function whyNotBundle(bundle: string): string | undefined {
  // Tolerates quotes and spaces as readEnv does, which cannot be imported here.
  if (/^\W*modules\W*$/i.test(process.env['GREENROOM_BOOT'] ?? '')) return 'GREENROOM_BOOT is set to modules'
  try {
    return firstDifference(bundle, readJson(join(bundle, BUNDLE_MANIFEST)) as BundledPackage[])
  } catch (error) {
    return `the installed versions cannot be read: ${(error as Error).message}`
  }
}

function firstDifference(bundle: string, packages: readonly BundledPackage[]): string | undefined {
  const find = packageFinder()
  const queue = [{ folder: bundle, imports: packages[0]!.imports }]
  const checked = new Set<string>()
  for (const importer of queue) {
    for (const index of importer.imports) {
      const { name, version, imports } = packages[index]!
      const folder = find(importer.folder, name)
      if (folder === undefined) return `${name} is not in node_modules`
      if (checked.has(`${index} ${folder}`)) continue
      checked.add(`${index} ${folder}`)
      const installed = (readJson(`${folder}/package.json`) as BundledPackage).version
      if (installed !== version) return `${name} ${installed} is installed, and the bundle has ${version}`
      queue.push({ folder, imports })
    }
  }
  return undefined
}

/** Looks a package up in the node_modules of a folder and its parents. Cached, because hundreds of imports share them. */
function packageFinder(): (from: string, name: string) => string | undefined {
  const found = new Map<string, string | undefined>()
  const real = (path: string): string | undefined => {
    if (!found.has(path)) found.set(path, existsSync(path) ? realpathSync.native(path) : undefined)
    return found.get(path)
  }
  const find = (from: string, name: string): string | undefined => {
    const modules = real(`${from}/node_modules`)
    const folder = modules === undefined ? undefined : real(`${modules}/${name}`)
    return folder ?? (dirname(from) === from ? undefined : find(dirname(from), name))
  }
  return find
}

function readJson(file: string): unknown {
  return JSON.parse(readFileSync(file, 'utf8'))
}
