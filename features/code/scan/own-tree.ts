import { lstatSync, realpathSync } from 'node:fs'
import { basename, dirname, join, relative, sep } from 'node:path'
import { InvalidArgument } from '../../../node/errors/errors.ts'
import { GREENROOM_VERSION } from '../../../node/system/version.ts'
import { MAX_MANIFEST_FILES } from '../format/read-manifest.ts'
import type { Cache } from './cache.ts'
import { findImports, isCode, type Import, type References } from './find-imports.ts'
import { pace } from './pace.ts'
import {
  UNREADABLE,
  ancestorsOf,
  isAbsoluteSpecifier,
  isFile,
  isInstalled,
  parseObject,
  pathOf,
  type Dependency,
  type Resolver,
} from './resolver.ts'
import { hasSecretName } from './secrets.ts'
import { readSettings } from './settings.ts'
import type { Pinned, Snapshot } from './snapshot.ts'

/** The largest source file or source map that is searched for imports. A larger one is sent with a warning. @limit Shipping */
const MAX_SOURCE_BYTES = 32 * 1_024 ** 2

/** Everything that some entries need outside of installed packages. Paths are absolute. */
export interface OwnTree {
  readonly entries: readonly string[]
  readonly files: ReadonlyMap<string, Pinned>
  /** The real folder of each link. */
  readonly links: ReadonlyMap<string, string>
  readonly dependencies: readonly Dependency[]
  readonly hostPackages: ReadonlySet<string>
  /** Source files of greenroom that are imported by a relative path. */
  readonly library: ReadonlySet<string>
  readonly unresolved: readonly { readonly file: string; readonly specifier: string }[]
}

/** One thing that a file needs. */
type Need =
  /** `real` differs from `file` for a link, which is sent as a copy. The imports of a `plain` file are not followed. */
  | { readonly kind: 'file' | 'plain'; readonly file: string; readonly real: string }
  | { readonly kind: 'link'; readonly path: string; readonly target: string }
  | { readonly kind: 'package'; readonly dependency: Dependency }
  | { readonly kind: 'host'; readonly name: string }
  | { readonly kind: 'named' | 'library'; readonly file: string }
  | { readonly kind: 'unresolved'; readonly file: string; readonly specifier: string }

/** Follows imports and `greenroom.include`. What a file holds and what it needs are fixed at its first use. */
export class OwnTrees {
  readonly #resolver: Resolver
  readonly #snapshot: Snapshot
  readonly #cache: Cache
  readonly #warn: (message: string) => void
  readonly #needs = new Map<string, readonly Need[]>()
  readonly #entries = new Map<string, string>()

  constructor(resolver: Resolver, snapshot: Snapshot, cache: Cache, warn: (message: string) => void) {
    this.#resolver = resolver
    this.#snapshot = snapshot
    this.#cache = cache
    this.#warn = warn
  }

  /** Calls must not overlap. @throws InvalidArgument for a secret, and for what no tree can express */
  async collect(paths: readonly string[]): Promise<OwnTree> {
    const entries = paths.map((path) => this.#entry(path))
    const [files, links, reals] = [new Map<string, Pinned>(), new Map<string, string>(), new Map<string, string>()]
    const [hostPackages, library, named] = [new Set<string>(), new Set<string>(), new Set<string>()]
    const [dependencies, unresolved] = [[] as Dependency[], [] as OwnTree['unresolved'][number][]]
    const seen = new Set<string>()
    const queue = entries.flatMap((entry) => this.#reach(entry, 'file', entry))
    const follow = async (key: string, find: () => Promise<Need[]>): Promise<void> => {
      if (seen.has(key)) return
      seen.add(key)
      if (!this.#needs.has(key)) this.#needs.set(key, await find())
      for (const need of this.#needs.get(key)!) queue.push(need)
    }
    for (const need of queue) {
      await pace()
      if (need.kind === 'link') links.set(need.path, need.target)
      else if (need.kind === 'package') dependencies.push(need.dependency)
      else if (need.kind === 'host') hostPackages.add(need.name)
      else if (need.kind === 'named') named.add(need.file)
      else if (need.kind === 'library') library.add(need.file)
      else if (need.kind === 'unresolved') unresolved.push({ file: need.file, specifier: need.specifier })
      else if ('real' in need) {
        const { file, real } = need
        const pinned = await this.#snapshot.pin(real)
        files.set(file, pinned)
        reals.set(file, real)
        if (files.size > MAX_MANIFEST_FILES) throw tooManyFiles('narrow greenroom.include')
        if (need.kind === 'plain' || !(isCode(file) || basename(file) === 'package.json')) continue
        const scope = this.#resolver.scopeOf(file)
        if (scope !== undefined) await follow(scope, () => this.#ofPackage(scope))
        if (isCode(file)) await follow(file, () => this.#ofCode(file, real, pinned))
      }
    }
    for (const [file, real] of reals) this.#refuseSecret(file, real, files.get(file)!, named)
    return { entries, files, links, dependencies, hostPackages, library, unresolved }
  }

  #entry(path: string): string {
    if (!this.#entries.has(path)) {
      if (!isFile(path)) throw new InvalidArgument(`${path} cannot be shipped: there is no such file`)
      this.#entries.set(path, realpathSync.native(path))
    }
    return this.#entries.get(path)!
  }

  /** The file at a path, and the links that lead to it. */
  #reach(path: string, kind: 'file' | 'plain', real = realpathSync.native(path)): Need[] {
    const { links, file } = real === path ? { links: [], file: real } : linksTo(path, real)
    if (isCode(real) && this.#resolver.isLibrary(real)) return [...links, { kind: 'library', file: real }]
    if (!isInstalled(file)) return [...links, { kind, file, real }]
    const [, above, name] = /^(.*[\\/]node_modules[\\/])((?:@[^\\/]+[\\/])?[^\\/]+)/.exec(file)!
    const folder = above! + name!
    return [...links, { kind: 'package', dependency: { name: name!.replace(sep, '/'), path: folder, folder } }]
  }

  async #ofPackage(folder: string): Promise<Need[]> {
    const file = join(folder, 'package.json')
    const json = this.#resolver.packageIn(folder)!
    if (json === UNREADABLE) this.#warn(`${file} is not a valid JSON object, so its field greenroom is not read`)
    const { files, named, packages, hostPackages } = await readSettings(folder, json, this.#warn)
    const needs = this.#reach(file, 'plain')
    for (const path of files) {
      await pace()
      needs.push(...this.#reach(path, 'file'))
    }
    for (const path of named)
      needs.push({ kind: 'named', file: join(realpathSync.native(dirname(path)), basename(path)) })
    for (const name of hostPackages) needs.push({ kind: 'host', name })
    for (const name of [...packages, ...hostPackages]) {
      if (name === 'greenroom') continue
      const dependency = this.#resolver.lookUp(name, folder)
      if (dependency === undefined)
        throw new InvalidArgument(`${file} names '${name}' in its field greenroom: install it`)
      if (isInstalled(dependency.folder)) needs.push({ kind: 'package', dependency })
      else if (hostPackages.includes(name))
        throw new InvalidArgument(
          `'${name}' is linked to your own files: remove it from greenroom.hostPackages in ${file}`,
        )
      else needs.push(...this.#ofImport({ specifier: name, kind: 'import' }, file))
    }
    // The PostgreSQL store loads it for the project, which need not import it.
    const pg = 'pg' in Object(json['dependencies']) ? this.#resolver.lookUp('pg', folder) : undefined
    if (pg !== undefined && isInstalled(pg.folder)) needs.push({ kind: 'package', dependency: pg })
    return needs
  }

  async #ofCode(file: string, real: string, pinned: Pinned): Promise<Need[]> {
    const { imports, sourceMap } = await this.#referencesOf(file, pinned)
    const moved = (each: Import): boolean => this.#resolver.fileOf(each, file) !== this.#resolver.fileOf(each, real)
    if (file !== real && imports.some(moved))
      throw new InvalidArgument(
        `${file} cannot be shipped: it is a link to ${real}, whose imports would lead elsewhere in a copy. ` +
          'Import that file itself, or link its folder',
      )
    const needs = sourceMap === undefined ? [] : await this.#ofSourceMap(sourceMap, file)
    for (const each of imports) {
      await pace()
      needs.push(...this.#ofImport(each, file))
    }
    return needs
  }

  #ofImport(found: Import, from: string): Need[] {
    const { specifier } = found
    const target = this.#resolver.resolve(found, from)
    if (target === undefined) return [{ kind: 'unresolved', file: from, specifier }]
    const { file, dependency } = target
    if (file !== undefined && isAbsoluteSpecifier(specifier)) {
      if (this.#resolver.isLibrary(realpathSync.native(file))) return []
      throw new InvalidArgument(`${from} cannot be shipped: it imports '${specifier}'. Use a relative path`)
    }
    if (dependency === undefined) return file === undefined ? [] : this.#reach(file, 'file')
    const { path, folder } = dependency
    if (file === undefined) return [{ kind: 'package', dependency }]
    // A sibling's package.json holds its `exports`, even if another one is nearer to the file.
    const json = join(folder, 'package.json')
    const link = { kind: 'link', path, target: folder } as const
    return [link, ...(isFile(json) ? this.#reach(json, 'file') : []), ...this.#reach(file, 'file')]
  }

  /** The map, and the sources that it does not hold, which the debugger lists. */
  async #ofSourceMap(url: string, from: string): Promise<Need[]> {
    const own = (path: string | undefined): Need[] =>
      path !== undefined && isFile(path) && !isInstalled(realpathSync.native(path)) ? this.#reach(path, 'plain') : []
    const inline = /^data:[^,]*;base64,(.*)/.exec(url)?.[1]
    const file = inline === undefined ? pathOf(url, from) : from
    const needs = own(file)
    if (file === undefined || needs.length === 0) return []
    const text =
      inline === undefined
        ? this.#text(await this.#snapshot.pin(realpathSync.native(file)))
        : Buffer.from(inline, 'base64').toString()
    const { sources, sourcesContent, sourceRoot } = parseObject(text) ?? {}
    if (!Array.isArray(sources) || Array.isArray(sourcesContent)) return needs
    const root = typeof sourceRoot === 'string' ? sourceRoot.replace(/[^/]$/, '$&/') : ''
    const paths = sources
      .map((source) => root + String(source))
      .filter((path) => isCode(path) && !isAbsoluteSpecifier(path))
    return [...needs, ...paths.flatMap((path) => own(pathOf(path, file)))]
  }

  async #referencesOf(file: string, pinned: Pinned): Promise<References> {
    const input = GREENROOM_VERSION + pinned.hash
    const cached = this.#cache.get(file, input)
    if (cached !== undefined) return JSON.parse(cached) as References
    const found = await findImports(this.#text(pinned), file)
    const json = JSON.stringify(found)
    if (found.isPartial || pinned.size > MAX_SOURCE_BYTES)
      this.#warn(`${file} is too large to search for imports: name the files that it needs in greenroom.include`)
    else if (json.length < pinned.size / 2) this.#cache.set(file, input, json)
    // A specifier is a slice, which would keep the file's whole text in memory.
    return JSON.parse(json) as References
  }

  #text(pinned: Pinned): string {
    return pinned.size > MAX_SOURCE_BYTES ? '' : this.#snapshot.text(pinned)
  }

  #refuseSecret(file: string, real: string, { holdsKey }: Pinned, named: ReadonlySet<string>): void {
    // Naming a link with a harmless name does not allow the secret behind it.
    const isHidden = !hasSecretName(file) && hasSecretName(real)
    const secret = isHidden ? real : file
    if (named.has(secret) || !(holdsKey || hasSecretName(secret))) return
    const scope = this.#resolver.scopeOf(file) ?? dirname(file)
    const why = holdsKey ? 'holds a private key' : 'may hold secrets'
    throw new InvalidArgument(
      `${file} is not shipped, because it ${isHidden ? `links to ${real}, which ` : ''}${why}. Keep secrets on the hosts, ` +
        `or add '${relative(scope, secret).replaceAll(sep, '/')}' to greenroom.include in ${join(scope, 'package.json')} to send it`,
    )
  }
}

export function tooManyFiles(cure: string): Error {
  return new InvalidArgument(
    `more than ${MAX_MANIFEST_FILES} files would be shipped (limit MAX_MANIFEST_FILES): ${cure}`,
  )
}

/** The links to folders on a path, and the file's place once they are followed. */
function linksTo(path: string, real: string): { links: Need[]; file: string } {
  const links = ancestorsOf(dirname(path))
    .filter((folder) => lstatSync(folder).isSymbolicLink())
    .map((folder) => ({
      kind: 'link' as const,
      path: join(realpathSync.native(dirname(folder)), basename(folder)),
      target: realpathSync.native(folder),
    }))
  const file = lstatSync(path).isSymbolicLink() ? join(realpathSync.native(dirname(path)), basename(path)) : real
  return { links, file }
}
