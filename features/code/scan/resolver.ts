// Node's resolution of specifiers. Node itself resolves an `import` only for the calling module, and its `require`
// keeps what it reads in caches of the whole process.
import { readFileSync, realpathSync, statSync, type Stats } from 'node:fs'
import { isBuiltin } from 'node:module'
import { basename, dirname, isAbsolute, join, relative, resolve, sep } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import type { Import } from './find-imports.ts'

/** A package.json. Its fields are whatever the file holds. */
export type PackageJson = Readonly<Record<string, unknown>>

/** A package, as a lookup in `node_modules` finds it. */
export interface Dependency {
  readonly name: string
  /** Where the lookup found it. */
  readonly path: string
  /** Its real folder. */
  readonly folder: string
  /** Whether a host of a platform on which it does not run can do without it. */
  readonly isOptional?: boolean
}

/** Where an import leads. Both fields are absent for a built-in and for greenroom. */
export interface Target {
  /** The file, before links are followed. Absent for an installed package, which is sent whole. */
  readonly file?: string | undefined
  readonly dependency?: Dependency & { readonly subpath: string }
}

export const UNREADABLE: PackageJson = Object.freeze({})

/** The folders of greenroom's repository that hold programs, which use the library as any other program does. */
const PROGRAMS = new Set(['test', 'examples', 'bench'])
const CONDITIONS = ['node', 'node-addons', 'module-sync', 'default']

/** Resolves imports. It reads each package.json once. */
export class Resolver {
  readonly #packages = new Map<string, PackageJson | undefined>()

  /** The package.json in a folder. It is {@link UNREADABLE} if the file is not a JSON object. */
  packageIn(folder: string): PackageJson | undefined {
    return this.#packages.getOrInsertComputed(folder, () => readPackage(join(folder, 'package.json')))
  }

  /** The folder of a file's nearest package.json. */
  scopeOf(file: string): string | undefined {
    return ancestorsOf(dirname(file)).find((folder) => this.packageIn(folder) !== undefined)
  }

  /** The folders with a package.json, among a folder and its ancestors, from the nearest. */
  scopesOf(folder: string): string[] {
    return ancestorsOf(folder).filter((each) => this.packageIn(each) !== undefined)
  }

  /** The packages that are listed in and above these folders. `development` has those that are listed only for it. */
  listedAround(folders: readonly string[]): Record<'production' | 'development', Set<string>> {
    const all = folders.flatMap((folder) => this.scopesOf(folder)).map((scope) => this.packageIn(scope)!)
    const production = new Set(
      all.flatMap((json) => listedIn(json, 'dependencies', 'optionalDependencies', 'peerDependencies')),
    )
    const development = all.flatMap((json) => listedIn(json, 'devDependencies'))
    return { production, development: new Set(development.filter((name) => !production.has(name))) }
  }

  /** The file that Node, or a loader such as tsx, runs for a path that may lack its extension. */
  scriptAt(path: string): string | undefined {
    const sources = [path.replace(/\.([cm]?)js$/, '.$1ts'), `${path}.ts`, `${path}.tsx`, join(path, 'index.ts')]
    return this.#required(path) ?? sources.find(isFile)
  }

  /** Whether a file belongs to a copy of greenroom. */
  isLibrary(file: string): boolean {
    const scope = this.scopeOf(file)
    if (scope === undefined || this.packageIn(scope)!.name !== 'greenroom') return false
    return !PROGRAMS.has(relative(scope, file).split(sep)[0]!)
  }

  /** Looks a package up in the `node_modules` of a folder and of its ancestors. */
  lookUp(name: string, from: string): Dependency | undefined {
    for (const folder of ancestorsOf(from)) {
      if (basename(folder) === 'node_modules') continue
      const path = join(folder, 'node_modules', name)
      if (statOf(path)?.isDirectory() === true) return { name, path, folder: realpathSync.native(path) }
    }
    return undefined
  }

  /** The real file that an import loads, also in an installed package. Undefined for a built-in and for greenroom. */
  fileOf(each: Import, from: string): string | undefined {
    const { dependency, file } = this.resolve(each, from) ?? {}
    const path = file ?? (dependency && this.#exported(dependency.folder, dependency.subpath, each.kind))
    return path && realpathSync.native(path)
  }

  /** Undefined if the import does not resolve. @param from the real path of the importing file */
  resolve({ specifier, kind }: Import, from: string): Target | undefined {
    if (isBuiltin(specifier) || /^(node|data):/.test(specifier)) return {}
    if (/^\.\.?(\/|$)/.test(specifier) || isAbsoluteSpecifier(specifier)) {
      if (kind === 'require') return found(this.#required(resolve(dirname(from), specifier)))
      const path = pathOf(specifier, from)
      if (path === undefined) return undefined
      // As in nursery/process/typescript-imports.ts.
      const sources = [path.replace(/\.([cm]?)js$/, '.$1ts'), `${path}.ts`, join(path, 'index.ts')]
      return found([path, ...(/\.[cm]?tsx?$/.test(from) ? sources : [])].find(isFile))
    }
    const scope = this.scopeOf(from)
    if (!specifier.startsWith('#')) return this.#bare({ specifier, kind }, dirname(from), scope)
    if (scope === undefined) return undefined
    const target = mapped(this.packageIn(scope)!.imports, specifier, kind)
    if (target === undefined || target.startsWith('./')) return found(fileIn(scope, target))
    return isBuiltin(target) ? {} : this.#bare({ specifier: target, kind }, scope, scope)
  }

  #bare({ specifier, kind }: Import, from: string, scope: string | undefined): Target | undefined {
    const [, name, rest] = /^((?:@[^/]+\/)?[^/]+)(.*)$/.exec(specifier) ?? []
    if (name === undefined) return undefined
    if (name === 'greenroom') return {}
    const own = scope === undefined ? undefined : this.packageIn(scope)
    if (own?.name === name && own.exports != null) return found(this.#exported(scope!, `.${rest}`, kind))
    const installed = this.lookUp(name, from)
    if (installed === undefined) return undefined
    const dependency = { ...installed, subpath: `.${rest}` }
    if (isInstalled(dependency.folder)) return { dependency }
    const file = this.#exported(dependency.folder, dependency.subpath, kind)
    return file === undefined ? undefined : { file, dependency }
  }

  #exported(folder: string, subpath: string, kind: Import['kind']): string | undefined {
    const { exports } = this.packageIn(folder) ?? {}
    if (exports == null) {
      if (subpath === '.') return this.#main(folder)
      return kind === 'require' ? this.#required(join(folder, subpath)) : fileIn(folder, subpath)
    }
    const hasSubpaths = isRecord(exports) && Object.keys(exports).some((key) => key.startsWith('.'))
    return fileIn(folder, mapped(hasSubpaths ? exports : { '.': exports }, subpath, kind))
  }

  #required(path: string): string | undefined {
    return withExtension(path) ?? this.#main(path)
  }

  #main(folder: string): string | undefined {
    const { main } = this.packageIn(folder) ?? {}
    const paths = typeof main === 'string' ? [main, join(main, 'index'), 'index'] : ['index']
    return paths.map((path) => withExtension(join(folder, path))).find((file) => file !== undefined)
  }
}

/** Whether a real path lies in a `node_modules` folder. */
export function isInstalled(path: string): boolean {
  return path.includes(`${sep}node_modules${sep}`)
}

/** The installed package that a real path lies in. */
export function packageAt(path: string): Dependency {
  const [, above, name] = /^(.*[\\/]node_modules[\\/])((?:@[^\\/]+[\\/])?[^\\/]+)/.exec(path)!
  const folder = above! + name!
  return { name: name!.replace(sep, '/'), path: folder, folder }
}

/** The `node_modules` folder that a package's path is directly in, if any. */
export function modulesFolderOf(path: string): string | undefined {
  return /^(.*[\\/]node_modules)[\\/](@[^\\/]+[\\/])?[^\\/]+$/.exec(path)?.[1]
}

/** Such as `dotenv` for `dotenv/config`. */
export function packageNameOf(specifier: string): string {
  return specifier.split('/', specifier.startsWith('@') ? 2 : 1).join('/')
}

/** The names in some fields of a package.json, such as `dependencies`. */
export function listedIn(json: PackageJson, ...fields: string[]): string[] {
  return fields.flatMap((field) => Object.keys(fieldOf(json, field)))
}

export function fieldOf(json: PackageJson, name: string): PackageJson {
  const field = json[name]
  return isRecord(field) ? field : {}
}

/** The strings at any depth of a JSON value. */
export function stringsIn(value: unknown): string[] {
  if (typeof value === 'string') return [value]
  return typeof value === 'object' && value !== null ? Object.values(value).flatMap(stringsIn) : []
}

/** Whether a path is a folder, or lies below it. */
export function isInside(path: string, folder: string): boolean {
  return path === folder || path.startsWith(folder.endsWith(sep) ? folder : folder + sep)
}

/** Follows the links on the way to a path, but not the path itself. */
export function placeOf(path: string): string {
  return join(realpathSync.native(dirname(path)), basename(path))
}

/** A folder and its ancestors, from the nearest. */
export function ancestorsOf(folder: string): string[] {
  return dirname(folder) === folder ? [folder] : [folder, ...ancestorsOf(dirname(folder))]
}

/** Follows links. Undefined if the path leads nowhere. */
export function statOf(path: string): Stats | undefined {
  try {
    return statSync(path, { throwIfNoEntry: false })
  } catch {
    return undefined
  }
}

export function isFile(path: string): boolean {
  return statOf(path)?.isFile() === true
}

/** In a submodule or a worktree, `.git` is a file. */
export function isRepository(folder: string): boolean {
  return isFile(join(folder, '.git', 'HEAD')) || isFile(join(folder, '.git'))
}

export function isRecord(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

export function parseObject(text: string): PackageJson | undefined {
  try {
    const json: unknown = JSON.parse(text)
    return isRecord(json) ? json : undefined
  } catch {
    return undefined
  }
}

export function isAbsoluteSpecifier(specifier: string): boolean {
  return specifier.startsWith('file:') || isAbsolute(specifier)
}

/** The path of a URL that is relative to a file, if it has one. */
export function pathOf(url: string, from: string): string | undefined {
  try {
    return fileURLToPath(new URL(url, pathToFileURL(from)))
  } catch {
    return undefined
  }
}

function found(file: string | undefined): Target | undefined {
  return file === undefined ? undefined : { file }
}

function withExtension(path: string): string | undefined {
  return ['', '.js', '.json', '.node'].map((extension) => path + extension).find(isFile)
}

function fileIn(folder: string, target: string | undefined): string | undefined {
  const path = target === undefined ? undefined : pathOf(target, join(folder, 'package.json'))
  return path !== undefined && isFile(path) ? path : undefined
}

function readPackage(file: string): PackageJson | undefined {
  return isFile(file) ? (parseObject(new TextDecoder().decode(readFileSync(file))) ?? UNREADABLE) : undefined
}

/** The target of a key in `exports` or `imports`. Of the patterns that match, the longest prefix wins. */
function mapped(map: unknown, key: string, kind: Import['kind']): string | undefined {
  if (!isRecord(map)) return undefined
  if (Object.hasOwn(map, key)) return chosen(map[key], kind) ?? undefined
  const [best] = Object.keys(map)
    .map((pattern) => pattern.split('*'))
    .filter(([start, end, more]) => end !== undefined && more === undefined && key.length > start!.length + end.length)
    .filter(([start, end]) => key.startsWith(start!) && key.endsWith(end!))
    .toSorted((a, b) => b[0]!.length - a[0]!.length || b[1]!.length - a[1]!.length)
  if (best === undefined) return undefined
  const middle = key.slice(best[0]!.length, key.length - best[1]!.length)
  return chosen(map[best.join('*')], kind)?.replaceAll('*', () => middle)
}

/** Null if the target is excluded, and undefined if no condition matches. */
function chosen(target: unknown, kind: Import['kind']): string | null | undefined {
  if (typeof target === 'string') return target
  if (Array.isArray(target)) return target.map((each) => chosen(each, kind)).find((each) => each != null)
  if (!isRecord(target)) return null
  return Object.entries(target)
    .filter(([condition]) => condition === kind || CONDITIONS.includes(condition))
    .map(([, each]) => chosen(each, kind))
    .find((each) => each !== undefined)
}
