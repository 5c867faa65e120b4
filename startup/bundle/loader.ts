// The part of the boot bundle that loads first. It runs the library's script, and gives it the installed packages.
import '../../node/system/check-node-version.ts'
import type { BundleMeta } from '../../nursery/process/child-entry.ts'
import { ageOf, readCache, writeCache } from './cache-folder.ts'
import { caches, runCached, saveCompiled } from './cached-script.ts'
import { firstDifference, folderOf, type Header } from './installed-packages.ts'

export { ownProcess } from './cached-script.ts'

const { existsSync, readFileSync, rmSync, writeFileSync } = process.getBuiltinModule('node:fs')
const { createRequire, Module } = process.getBuiltinModule('node:module')
const { basename, join } = process.getBuiltinModule('node:path')
const { pathToFileURL } = process.getBuiltinModule('node:url')

/** Linking takes about two seconds. After this many milliseconds, Node loads the packages instead. */
const LINK_MS = 20_000
/** Milliseconds until a link that has failed is tried again. */
const RETRY_MS = 60 * 60_000
/** The most bytes of linked code, which is under 2 MB. */
const MAX_LINKED_BYTES = 64 * 1024 * 1024
const LINKING = 'another process is linking them'
/** Gives a child the hash of its parent's packages, so that it need not compare them with the install again. */
const CHECKED = 'GREENROOM_CHECKED_PACKAGES'

/** A hash of the linker and of what the bundle imports. The build replaces it. */
declare const ENTRIES_HASH: string

type Exports = Record<string, unknown>
type Loaders = Record<string, () => Exports>
type Locate<T> = (index: number, file: string) => T
type LinkedScript = (
  load: Locate<Exports>,
  url: Locate<string>,
  require: (index: number, file: string, id: string) => unknown,
) => Loaders

interface Found {
  readonly file: string
  readonly content: Buffer
  readonly header: Header
}

/** The linked packages, or the reason why Node loads their modules one by one. */
let packages: Loaders | string | undefined
const childEnv: Record<string, string> = {}

export function runLibrary(meta: BundleMeta, hash: string): unknown {
  const file = join(import.meta.dirname ?? '', 'library.js')
  if (!existsSync(file)) throw new Error('greenroom cannot run from inside this bundle: mark it as external')
  packages ??= choosePackages()
  meta.bundle = { whyNotLinked: typeof packages === 'string' ? packages : undefined, childEnv, saveCompiled }
  return runCached(readFileSync(file), pathToFileURL(file).href, `library-${hash}`)
}

/** Returns the exports of an installed package, with its namespace as `*`. */
export function loadPackage(specifier: string): Exports {
  packages ??= choosePackages()
  if (typeof packages !== 'string') return packages[specifier]!()
  // This is how require() loads an ES module, but without the hooks of tsx, jest and Yarn, which break that.
  const module = new Module('') as InstanceType<typeof Module> & { _compile(...args: string[]): void }
  const file = join(import.meta.dirname, `${encodeURIComponent(specifier)}.mjs`)
  module._compile(`export * as all from ${JSON.stringify(specifier)}`, file, 'module')
  const { all } = module.exports as { all: Exports }
  return { ...all, '*': all }
}

function choosePackages(): Loaders | string {
  const checked = process.env[CHECKED]
  delete process.env[CHECKED]
  // Tolerates quotes and spaces as readEnv does, which cannot be imported here.
  if (/^\W*modules\W*$/i.test(process.env['GREENROOM_BOOT'] ?? '')) return 'GREENROOM_BOOT is set to modules'
  if (process.versions['pnp'] !== undefined) return "Yarn Plug'n'Play has no node_modules"
  try {
    return run(findScript(checked))
  } catch (error) {
    return (error as Error).message
  }
}

/** Returns the script that holds what is installed: one from the cache, the one that was shipped, or a new one. */
function findScript(checked: string | undefined): Found {
  const { all, writable } = caches()
  // Installs share a user's cache. A collision only makes them link again.
  const name = `packages-${process.getBuiltinModule('node:zlib').crc32(import.meta.dirname + ENTRIES_HASH)}.js`
  let difference: string | undefined
  for (const folder of [...all, undefined]) {
    const file = folder === undefined ? join(import.meta.dirname, 'packages.js') : join(folder, name)
    const content = folder === undefined ? readFileSync(file) : readCache(folder, name)
    if (content === undefined) continue
    const found = parse(file, content)
    difference = found.header.hash === checked ? undefined : firstDifference(import.meta.dirname, found.header)
    if (difference === undefined) return found
  }
  try {
    if (writable === undefined) throw new Error('no cache folder is both writable and closed to other users')
    return parse(join(writable, name), linkOnce(writable, name))
  } catch (cause) {
    throw new Error(`${difference}; ${(cause as Error).message}`, { cause })
  }
}

function parse(file: string, content: Buffer): Found {
  return { file, content, header: JSON.parse(content.toString('latin1', 2, content.indexOf('\n'))) as Header }
}

/** Links and caches the packages. A note keeps other processes from doing so meanwhile, or from repeating a failure. */
function linkOnce(folder: string, name: string): Buffer {
  const note = join(folder, `${name}.txt`)
  if (existsSync(note)) {
    const reason = readFileSync(note, 'utf8') || LINKING
    if (ageOf(note) < (reason === LINKING ? LINK_MS : RETRY_MS)) throw new Error(reason)
    rmSync(note, { force: true })
  }
  // Electron or a single executable would start the application again.
  if (!/^node/i.test(basename(process.execPath))) throw new Error(`${process.execPath} cannot run the linker`)
  writeFileSync(note, LINKING, { flag: 'wx' })
  // In another process, so that this one keeps neither its memory nor its hooks, and can wait without `await`.
  const { spawnSync } = process.getBuiltinModule('node:child_process')
  const { status, stdout, stderr, error } = spawnSync(process.execPath, ['link.mjs'], {
    cwd: import.meta.dirname,
    env: { ...process.env, NODE_OPTIONS: '', WATCH_REPORT_DEPENDENCIES: undefined },
    timeout: LINK_MS,
    maxBuffer: MAX_LINKED_BYTES,
    windowsHide: true,
  })
  if (status === 0 && writeCache(folder, name, stdout)) {
    rmSync(note, { force: true })
    return stdout
  }
  const reason = status === 0 ? `${folder} is full` : (error?.message ?? stderr.toString().trim())
  // A linker that a signal has ended gives no reason, and may be tried again soon.
  writeFileSync(note, reason && `they cannot be linked: ${reason}`)
  throw new Error(`they cannot be linked: ${reason}`)
}

function run({ file, content, header }: Found): Loaders {
  const require = createRequire(import.meta.url)
  const pathOf: Locate<string> = (index, path) => join(folderOf(import.meta.dirname, header.packages, index), path)
  const script = runCached(content, pathToFileURL(file).href, `packages-${header.hash}`) as LinkedScript
  childEnv[CHECKED] = header.hash
  return script(
    (index, path) => {
      const exports = (index === 0 ? process.getBuiltinModule(path) : require(pathOf(index, path))) as Exports
      if (process.getBuiltinModule('node:util').types.isModuleNamespaceObject(exports)) return exports
      return new Proxy(Object(exports) as Exports, {
        get: (_, name) => (name === 'default' ? exports : exports[name as string]),
      })
    },
    (index, path) => pathToFileURL(pathOf(index, path)).href,
    (index, path, id) => process.getBuiltinModule(id) ?? createRequire(pathOf(index, path))(id),
  )
}
