// The part of the boot bundle that loads first. It runs the library's script, and gives it the installed packages.
import '../../node/system/check-node-version.ts'
import type { BundleMeta } from '../../nursery/process/child-entry.ts'
import { linkInBackground } from './background-link.ts'
import { cacheName, NO_CACHE_FOLDER, readCache, release, removeCompiledModules } from './cache-folder.ts'
import { caches, isChild, runCached, saveCompiled, type Source } from './cached-script.ts'
import { type Checksums, firstChanged } from './file-checksums.ts'
import { importSync } from './import-sync.ts'
import { firstDifference, folderOf, type Header, linkedScriptName } from './installed-packages.ts'
import { MODULE_MARK, SOURCES_FILE } from './library-format.ts'

export { ownProcess } from './cached-script.ts'

const { existsSync, readFileSync } = process.getBuiltinModule('node:fs')
const { createRequire } = process.getBuiltinModule('node:module')
const { dirname, join } = process.getBuiltinModule('node:path')
const { fileURLToPath, pathToFileURL } = process.getBuiltinModule('node:url')

/**
 * Gives a child the hash of its parent's packages, so that it need not compare them with the install again. Any other
 * value tells it that its parent has none yet. A child with this variable never links.
 */
const CHECKED = 'GREENROOM_CHECKED_PACKAGES'

type Exports = Record<string, unknown>
type Loaders = Record<string, () => Exports>
type Locate<T> = (index: number, file: string) => T
type LinkedScript = (
  load: Locate<Exports>,
  url: Locate<string>,
  require: (index: number, file: string, id: string) => unknown,
  namespace: Locate<Exports>,
) => Loaders
/** One of the library's modules. It reads its imports from `values`, and writes its exports there. */
type LibraryModule = (values: unknown[], ...host: unknown[]) => void

interface Found {
  readonly file: string
  readonly content: Buffer
  readonly header: Header
}

/** The linked packages, or the reason why Node loads their modules one by one. */
let packages: Loaders | string | undefined
const checked = process.env[CHECKED]
delete process.env[CHECKED]
const childEnv: Record<string, string> = { [CHECKED]: 'none' }
let patched: { readonly file: string | undefined } | undefined

/**
 * Runs the library's modules, each as a script that has the name of its source file.
 *
 * @param root the URL of the sources' folder, which may be relative to the bundle
 * @returns the modules' exports, at the indices that the build has given them
 */
export function runLibrary(meta: BundleMeta, root: string, importModule: (id: string) => Promise<unknown>): unknown[] {
  const file = join(import.meta.dirname ?? '', 'library.js')
  if (!existsSync(file)) throw new Error('greenroom cannot run from inside this bundle: mark it as external')
  packages ??= choosePackages()
  const folder = new URL(root, import.meta.url)
  const whyNotLinked = typeof packages === 'string' ? packages : undefined
  meta.bundle = { whyNotLinked, sources: fileURLToPath(folder), childEnv, saveCompiled }
  const content = readFileSync(file)
  const name = cacheName('library', content)
  const sources = splitModules(content, folder.href)
  const values: unknown[] = []
  const builtin = process.getBuiltinModule.bind(process)
  for (const module of runCached(sources, name) as LibraryModule[])
    module(values, meta, importModule, builtin, loadPackage)
  return values
}

function splitModules(content: Buffer, root: string): Source[] {
  const [header = '', ...codes] = content.toString('latin1').split(MODULE_MARK)
  release(content)
  // V8 caches a script's name. If that were a slice of the text, it would cache all of the text with each script.
  const paths = JSON.parse(header.slice('//'.length)) as string[]
  return codes.map((code, index) => ({ code, filename: root + paths[index]! }))
}

/** Returns one of greenroom's installed modules that differs from its copy in the bundle, if any does. */
export function patchedModule(): string | undefined {
  // Its parent has chosen the bundle.
  if (isChild() || checked !== undefined) return undefined
  patched ??= { file: firstChanged(librarySources(), `${cacheName('library', import.meta.dirname)}.stamp`) }
  return patched.file
}

/** Returns the exports of an entry such as `index.js` from the installed modules, if they must run in the bundle's place. */
export function patchedEntry(file: string): Exports | undefined {
  return patchedModule() === undefined ? undefined : importSync(`../${file}`)
}

function librarySources(): Checksums {
  const checksums = JSON.parse(readFileSync(join(import.meta.dirname, SOURCES_FILE), 'utf8')) as Checksums
  const root = dirname(import.meta.dirname)
  return checksums.map(([file, checksum]) => [`${root}/${file}`, checksum])
}

/** Removes the actors' modules from the compile cache. */
export function forgetCompiledModules(): void {
  removeCompiledModules(import.meta.dirname)
}

/** Returns the exports of an installed package, with its namespace as `*`. */
export function loadPackage(specifier: string): Exports {
  packages ??= choosePackages()
  if (typeof packages !== 'string') return packages[specifier]!()
  const all = importSync(specifier)
  return { ...all, '*': all }
}

function choosePackages(): Loaders | string {
  // Tolerates quotes and spaces as readEnv does, which cannot be imported here.
  if (/^\W*modules\W*$/i.test(process.env['GREENROOM_BOOT'] ?? '')) return 'GREENROOM_BOOT is set to modules'
  if (process.versions['pnp'] !== undefined) return "Yarn Plug'n'Play has no node_modules"
  // The installed modules will import them anyway.
  if (patchedModule() !== undefined) return `${patchedModule()} is patched`
  try {
    return run(findScript())
  } catch (error) {
    return (error as Error).message
  }
}

/**
 * Returns the script that holds what is installed: one from the cache, or the one that was shipped.
 *
 * @throws Error if there is none. It then has one linked for later starts.
 */
function findScript(): Found {
  const { all } = caches()
  const name = linkedScriptName(import.meta.dirname)
  let difference: string | undefined
  for (const folder of [...all, undefined]) {
    const file = folder === undefined ? join(import.meta.dirname, 'packages.js') : join(folder, name)
    const content = folder === undefined ? readFileSync(file) : readCache(folder, name)
    if (content === undefined) continue
    const found = parse(file, content)
    difference = found.header.hash === checked ? undefined : firstDifference(import.meta.dirname, found.header)
    if (difference === undefined) return found
  }
  if (checked !== undefined) throw new Error(difference)
  throw new Error(`${difference}; ${startLink(name)}`)
}

/** Returns why there is no script yet. */
function startLink(name: string): string {
  const { writable } = caches()
  try {
    return writable === undefined ? NO_CACHE_FOLDER : linkInBackground(writable, name)
  } catch (error) {
    return `they cannot be linked: ${(error as Error).message}`
  }
}

function parse(file: string, content: Buffer): Found {
  return { file, content, header: JSON.parse(content.toString('latin1', 2, content.indexOf('\n'))) as Header }
}

function run({ file, content, header }: Found): Loaders {
  const require = createRequire(import.meta.url)
  const pathOf: Locate<string> = (index, path) => join(folderOf(import.meta.dirname, header.packages, index), path)
  const name = cacheName('packages', content)
  const source = { code: content.toString('latin1'), filename: pathToFileURL(file).href }
  release(content)
  const [script] = runCached([source], name) as [LinkedScript]
  childEnv[CHECKED] = header.hash
  return script(
    (index, path) => {
      const exports = (index === 0 ? process.getBuiltinModule(path) : require(pathOf(index, path))) as Exports
      if (process.getBuiltinModule('node:util').types.isModuleNamespaceObject(exports)) return exports
      return new Proxy(Object(exports) as Exports, {
        get: (_, key) => (key === 'default' ? exports : exports[key as string]),
      })
    },
    (index, path) => pathToFileURL(pathOf(index, path)).href,
    (index, path, id) => process.getBuiltinModule(id) ?? createRequire(pathOf(index, path))(id),
    (index, path) => importSync(index === 0 ? path : pathToFileURL(pathOf(index, path)).href),
  )
}
