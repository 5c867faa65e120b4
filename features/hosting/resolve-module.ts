import { globSync, readFileSync, statSync } from 'node:fs'
import { createRequire } from 'node:module'
import { basename, dirname, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { InvalidArgument } from '../../node/errors/errors.ts'
import { shortageOf } from '../../node/system/shortage.ts'
import { packageAround } from '../../rpc/functions/package-path.ts'
import { BUILTIN_URL } from '../../rpc/functions/exposed.ts'
import { BUILTIN_MODULE_NAME, checkModuleName } from '../../nursery/placement/module-name.ts'
import { pnpmPatternsOf } from '../code/pnpm-workspace.ts'
import { parseShippedName } from '../code/shipped.ts'
import { treeFolder } from '../code/cache/layout.ts'

/**
 * Resolves a module name from a spawn order to a file URL. `./path` is relative to `directory`. Other names are tried
 * in the enclosing package, then in node_modules, with Node's resolver, and in the workspaces of `directory`.
 *
 * @param directory an absolute path
 * @param store the folder of the code store, if the order is for shipped code
 * @throws InvalidArgument listing the paths tried
 */
export function resolveModule(name: string, directory: string, store?: string): string {
  if (name === BUILTIN_MODULE_NAME) return BUILTIN_URL
  const shipped = parseShippedName(name)
  if (shipped !== undefined && store !== undefined)
    return pathToFileURL(join(treeFolder(store, shipped.tree), checkModuleName(shipped.path))).href
  checkModuleName(name)
  const candidates = name.startsWith('./') ? [join(directory, name)] : candidatePaths(name, directory)
  const file =
    candidates.find(isFile) ??
    (name.startsWith('./') ? undefined : (resolvedByNode(name, directory) ?? inWorkspace(name, directory)))
  if (file !== undefined) return pathToFileURL(file).href
  // The owner names a module of an unnamed package this way.
  const cure = name.startsWith('./')
    ? ". Run the hosting root in the package's folder, or give its package.json a name"
    : ''
  throw new InvalidArgument(`module '${name}' was not found: looked for ${candidates.join(', ')}${cure}`)
}

function splitName(name: string): [packageName: string, path: string] {
  const [, packageName = name, path = ''] = /^((?:@[^/]+\/)?[^/]+)\/(.+)$/.exec(name) ?? []
  return [packageName, path]
}

function inWorkspace(name: string, directory: string): string | undefined {
  const [packageName, path] = splitName(name)
  const folder = workspaceFolder(directory, packageName)
  return folder !== undefined && isFile(join(folder, path)) ? join(folder, path) : undefined
}

function candidatePaths(name: string, directory: string): string[] {
  const [packageName, path] = splitName(name)
  const candidates: string[] = []
  const own = packageAround(directory)
  if (own?.name === packageName) candidates.push(join(own.folder, path))
  for (let folder = directory; ; folder = dirname(folder)) {
    candidates.push(join(folder, 'node_modules', packageName, path))
    if (dirname(folder) === folder) return candidates
  }
}

/** Honours a package's `exports` and `main`. */
function resolvedByNode(name: string, directory: string): string | undefined {
  try {
    const file = createRequire(join(directory, 'package.json')).resolve(name)
    return isFile(file) ? file : undefined
  } catch {
    return undefined
  }
}

function isFile(path: string): boolean {
  return statSync(path, { throwIfNoEntry: false })?.isFile() === true
}

/**
 * The folder of the workspace with this package name, if `root` is the root of a monorepo. pnpm and Yarn's Plug'n'Play
 * do not link workspaces into the root's node_modules.
 */
function workspaceFolder(root: string, name: string): string | undefined {
  const patterns = patternsOf(root).map((pattern) => `${pattern.replace(/\/+$/, '')}/package.json`)
  const find = (globs: string[]): string[] =>
    globSync(globs, { cwd: root, exclude: (path) => basename(path) === 'node_modules' })
  const excluded = new Set(find(patterns.flatMap((pattern) => (pattern.startsWith('!') ? pattern.slice(1) : []))))
  const manifest = find(patterns.filter((pattern) => !pattern.startsWith('!')))
    .toSorted()
    .find((file) => !excluded.has(file) && readManifest(join(root, file)).name === name)
  return manifest === undefined ? undefined : join(root, dirname(manifest))
}

function patternsOf(root: string): string[] {
  const { workspaces } = readManifest(join(root, 'package.json'))
  const declared: unknown = Array.isArray(workspaces) ? workspaces : workspaces?.packages
  return [
    ...(Array.isArray(declared) ? declared.filter((pattern) => typeof pattern === 'string') : []),
    ...pnpmPatternsOf(root),
  ]
}

interface Manifest {
  readonly name?: unknown
  readonly workspaces?: { readonly packages?: unknown } | null
}

/** One broken package.json must not hide the other workspaces. */
function readManifest(file: string): Manifest {
  const text = readText(file)
  try {
    return (JSON.parse(text) as Manifest | null) ?? {}
  } catch {
    return {}
  }
}

function readText(file: string): string {
  try {
    return new TextDecoder().decode(readFileSync(file))
  } catch (error) {
    // That does not say that the file is missing.
    if (shortageOf(error) !== undefined) throw error
    return ''
  }
}
