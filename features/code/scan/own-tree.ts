import { lstatSync, realpathSync, statSync } from 'node:fs'
import { basename, dirname, join, relative, resolve, sep } from 'node:path'
import { InvalidArgument } from '../../../node/errors/errors.ts'
import { MAX_MANIFEST_FILES } from '../format/read-manifest.ts'
import { isCode, type Import } from './find-imports.ts'
import { relativePath } from './globs.ts'
import type { LeftOut, Reasons } from './left-out.ts'
import { pace } from './pace.ts'
import {
  ancestorsOf,
  type Dependency,
  isAbsoluteSpecifier,
  isFile,
  isInside,
  isInstalled,
  packageAt,
  parseObject,
  pathOf,
  placeOf,
  type Resolver,
  statOf,
  UNREADABLE,
} from './resolver.ts'
import { hasSecretName, hidesSecret, isSecret } from './secrets.ts'
import { exclusionsOf, namedPackagesOf, readSettings } from './settings.ts'
import type { Pinned, Snapshot } from './snapshot.ts'
import { referencesOf, type ScanContext, textOf } from './sources.ts'

/** The largest file that is sent because a `new URL` names it. A larger one needs `greenroom.include`. @limit Shipping */
const MAX_OPENED_FILE_BYTES = 16 * 1_024 ** 2

const LOCAL_DATA = /\.(db3?|sqlite3?|duckdb|[lmr]db|nedb|log|pid|lock)([-.](wal|shm|journal))?$/i
const SQLITE_HEADER = 'SQLite format 3\0'

/** Everything that some entries, or a folder, need outside of installed packages. Paths are absolute. */
export interface OwnTree {
  readonly isFolder: boolean
  readonly entries: readonly string[]
  readonly files: ReadonlyMap<string, Pinned>
  /** The folders that are sent even if they are empty. */
  readonly folders: ReadonlySet<string>
  /** The folders whose package.json applies. */
  readonly scopes: readonly string[]
  /** The real target of each link. */
  readonly links: ReadonlyMap<string, string>
  readonly dependencies: readonly Dependency[]
  readonly hostPackages: ReadonlySet<string>
  /** Source files of greenroom that are imported by a relative path. */
  readonly library: ReadonlySet<string>
  readonly unresolved: readonly { readonly file: string; readonly specifier: string }[]
  readonly leftOut: Reasons
  /** What a folder sends although git ignores it. */
  readonly buildOutput: ReadonlySet<string>
}

interface Collecting {
  /** Real paths of files that are never sent. */
  readonly secrets: ReadonlySet<string>
  /** Decides whether a path that a `new URL` names is considered. */
  readonly follows: (path: string) => boolean
}

/** One thing that a file needs. */
type Need =
  | FileNeed
  | { readonly kind: 'link'; readonly path: string; readonly target: string }
  | { readonly kind: 'package'; readonly dependency: Dependency }
  | OpenedNeed
  | { readonly kind: 'left out'; readonly path: string; readonly why: LeftOut['why'] }
  | { readonly kind: 'host'; readonly name: string }
  | { readonly kind: 'named' | 'library'; readonly file: string }
  | { readonly kind: 'unresolved'; readonly file: string; readonly specifier: string }

/** `real` differs from `file` for a link, which is sent as a copy. The imports of a `plain` file are not followed. */
interface FileNeed {
  readonly kind: 'file' | 'plain'
  readonly file: string
  readonly real: string
}

/** A path that a `new URL` names. */
interface OpenedNeed {
  readonly kind: 'opened'
  readonly path: string
  readonly from: string
}

/** What one walk has found so far, and the needs that it has yet to meet. */
class Collector implements OwnTree {
  readonly isFolder = false
  readonly entries: readonly string[]
  readonly files = new Map<string, Pinned>()
  readonly folders = new Set<string>()
  readonly scopes: string[] = []
  readonly links = new Map<string, string>()
  readonly dependencies: Dependency[] = []
  readonly hostPackages = new Set<string>()
  readonly library = new Set<string>()
  readonly unresolved: { readonly file: string; readonly specifier: string }[] = []
  readonly leftOut: Reasons = new Map()
  readonly buildOutput = new Set<string>()
  /** The real path of each of `files`. */
  readonly reals = new Map<string, string>()
  /** The paths that `greenroom.include` names. */
  readonly named = new Set<string>()
  /** It grows while it is walked. */
  readonly queue: Need[] = []
  /** The keys of the lists of needs that are in the queue. */
  readonly followed = new Set<string>()

  constructor(entries: readonly string[]) {
    this.entries = entries
  }

  addFile({ file, real }: FileNeed, pinned: Pinned): void {
    this.files.set(file, pinned)
    this.reals.set(file, real)
    if (this.files.size > MAX_MANIFEST_FILES) throw tooManyFiles('narrow greenroom.include')
  }

  addScope(folder: string): void {
    if (!this.scopes.includes(folder)) this.scopes.push(folder)
  }

  /** Records a need that leads to no others. */
  add(need: Exclude<Need, FileNeed | OpenedNeed>): void {
    switch (need.kind) {
      case 'link':
        this.links.set(need.path, need.target)
        break
      case 'package':
        this.dependencies.push(need.dependency)
        break
      case 'host':
        this.hostPackages.add(need.name)
        break
      case 'named':
        this.named.add(need.file)
        break
      case 'library':
        this.library.add(need.file)
        break
      case 'unresolved':
        this.unresolved.push({ file: need.file, specifier: need.specifier })
        break
      case 'left out':
        this.leftOut.set(need.path, need.why)
        break
    }
  }
}

/** Follows imports and `greenroom.include`. What a file holds and what it needs are fixed at its first use. */
export class OwnTrees {
  readonly #resolver: Resolver
  readonly #snapshot: Snapshot
  readonly #context: ScanContext
  readonly #needs = new Map<string, readonly Need[]>()
  readonly #entries = new Map<string, string>()

  constructor(context: ScanContext) {
    this.#resolver = context.resolver
    this.#snapshot = context.snapshot
    this.#context = context
  }

  /** Calls must not overlap. @throws InvalidArgument for a secret, and for what no tree can express */
  async collect(paths: readonly string[], options: Collecting): Promise<OwnTree> {
    const tree = new Collector(paths.map((path) => this.#entry(path)))
    for (const entry of tree.entries) tree.queue.push(...this.#reach(entry, 'file', entry))
    for (const need of tree.queue) {
      await pace()
      await this.#meet(need, tree, options)
    }
    for (const [file, real] of tree.reals) this.#refuseSecret(file, real, tree.files.get(file)!, tree.named)
    forgetSent(tree.leftOut, tree.files)
    return tree
  }

  async #meet(need: Need, tree: Collector, { secrets, follows }: Collecting): Promise<void> {
    switch (need.kind) {
      case 'file':
      case 'plain':
        if (secrets.has(need.real)) return tree.add({ kind: 'left out', path: need.file, why: 'secret' })
        return await this.#addFile(need, tree)
      case 'opened':
        if (!follows(need.path)) return tree.add({ kind: 'left out', path: need.path, why: 'not imported' })
        return await this.#follow(`${need.from}\0${need.path}`, tree, () => this.#ofOpened(need.path, need.from))
      default:
        return tree.add(need)
    }
  }

  async #addFile(need: FileNeed, tree: Collector): Promise<void> {
    const { kind, file, real } = need
    const pinned = await this.#snapshot.pin(real)
    tree.addFile(need, pinned)
    if (kind === 'plain' || !(isCode(file) || basename(file) === 'package.json')) return
    const scope = this.#resolver.scopeOf(file)
    if (scope !== undefined) {
      tree.addScope(scope)
      await this.#follow(scope, tree, () => this.#ofPackage(scope))
    }
    if (isCode(file)) await this.#follow(file, tree, () => this.#ofCode(file, real, pinned))
  }

  /** Queues a list of needs, once for each tree. Later trees reuse the list. */
  async #follow(key: string, tree: Collector, find: () => Promise<Need[]>): Promise<void> {
    if (tree.followed.has(key)) return
    tree.followed.add(key)
    if (!this.#needs.has(key)) this.#needs.set(key, await find())
    for (const need of this.#needs.get(key)!) tree.queue.push(need)
  }

  #entry(path: string): string {
    return this.#entries.getOrInsertComputed(path, () => {
      if (!isFile(path)) throw new InvalidArgument(`${path} cannot be shipped: there is no such file`)
      return realpathSync.native(path)
    })
  }

  /** The file at a path, and the links that lead to it. */
  #reach(path: string, kind: 'file' | 'plain', real = realpathSync.native(path)): Need[] {
    const { links, file } = real === path ? { links: [], file: real } : linksTo(path, real)
    if (isCode(real) && this.#resolver.isLibrary(real)) return [...links, { kind: 'library', file: real }]
    if (!isInstalled(file)) return [...links, { kind, file, real }]
    return [...links, { kind: 'package', dependency: packageAt(file) }]
  }

  async #ofPackage(folder: string): Promise<Need[]> {
    const file = join(folder, 'package.json')
    const json = this.#resolver.packageIn(folder)!
    const { warn } = this.#context
    // Its field greenroom may keep files from being sent.
    if (json === UNREADABLE) throw new InvalidArgument(`${file} is not a valid JSON object: correct it`)
    const settings = await readSettings(folder, json, warn)
    const { files, named, hostPackages } = settings
    const needs = this.#reach(file, 'plain')
    for (const path of files) {
      await pace()
      needs.push(...this.#reach(path, 'file'))
    }
    for (const path of named) needs.push({ kind: 'named', file: placeOf(path) })
    for (const name of hostPackages) needs.push({ kind: 'host', name })
    for (const dependency of namedPackagesOf(folder, settings, this.#resolver)) {
      if (isInstalled(dependency.folder)) needs.push({ kind: 'package', dependency })
      else needs.push(...this.#ofImport({ specifier: dependency.name, kind: 'import' }, file))
    }
    // The PostgreSQL store loads it for the project, which need not import it.
    const pg = 'pg' in Object(json['dependencies']) ? this.#resolver.lookUp('pg', folder) : undefined
    if (pg !== undefined && isInstalled(pg.folder)) needs.push({ kind: 'package', dependency: pg })
    return needs
  }

  async #ofCode(file: string, real: string, pinned: Pinned): Promise<Need[]> {
    const { imports, urls, sourceMap } = await referencesOf(file, pinned, this.#context)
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
    for (const url of urls) {
      const path = isAbsoluteSpecifier(url) ? undefined : pathOf(url, file)
      // A missing file is one that the program writes, and a folder such as '.' is only the base of other paths.
      if (path === undefined || statOf(path) === undefined || isInside(file, path)) continue
      needs.push({ kind: 'opened', path: resolve(path), from: file })
    }
    return needs
  }

  async #ofOpened(path: string, from: string): Promise<Need[]> {
    const why = await reasonToLeave(path, from, this.#context)
    return why === undefined ? this.#reach(path, 'file') : [{ kind: 'left out', path, why }]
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
        ? textOf(await this.#snapshot.pin(realpathSync.native(file)), this.#snapshot)
        : Buffer.from(inline, 'base64').toString()
    const { sources, sourcesContent, sourceRoot } = parseObject(text) ?? {}
    if (!Array.isArray(sources) || Array.isArray(sourcesContent)) return needs
    const root = typeof sourceRoot === 'string' ? sourceRoot.replace(/[^/]$/, '$&/') : ''
    const paths = sources
      .map((source) => root + String(source))
      .filter((path) => isCode(path) && !isAbsoluteSpecifier(path))
    return [...needs, ...paths.flatMap((path) => own(pathOf(path, file)))]
  }

  #refuseSecret(file: string, real: string, { holdsKey }: Pinned, named: ReadonlySet<string>): void {
    const isHidden = hidesSecret(file, real)
    const secret = isHidden ? real : file
    if (!isSecret(secret, named, holdsKey)) return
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

/** An import or `greenroom.include` may send what a `new URL` does not. */
function forgetSent(leftOut: Reasons, files: ReadonlyMap<string, Pinned>): void {
  for (const path of leftOut.keys()) {
    const real = statOf(path) === undefined ? path : realpathSync.native(path)
    if (files.has(path) || files.keys().some((file) => isInside(file, real))) leftOut.delete(path)
  }
}

/** The links to folders on a path, and the file's place once they are followed. */
function linksTo(path: string, real: string): { links: Need[]; file: string } {
  const links = ancestorsOf(dirname(path))
    .filter((folder) => lstatSync(folder).isSymbolicLink())
    .map((folder) => ({
      kind: 'link' as const,
      path: placeOf(folder),
      target: realpathSync.native(folder),
    }))
  const file = lstatSync(path).isSymbolicLink() ? placeOf(path) : real
  return { links, file }
}

/**
 * Why an existing path that the file `from` opens is not sent. Undefined if it is sent.
 *
 * A literal `new URL(…, import.meta.url)` names a template or a worker, but also a database, a log or local settings.
 * So such a file is sent only if it looks like a part of the program.
 */
async function reasonToLeave(
  path: string,
  from: string,
  { resolver, snapshot, git }: ScanContext,
): Promise<LeftOut['why'] | undefined> {
  const real = realpathSync.native(path)
  const scopes = resolver.scopesOf(dirname(from))
  const [scope = dirname(from)] = scopes
  if (exclusionsOf(resolver.packageIn(scope) ?? {}).excludes(relativePath(scope, path))) return 'excluded'
  if (hasSecretName(path) || hasSecretName(real)) return 'secret'

  const stat = statSync(real)
  const isInProject = isInside(real, scopes.at(-1) ?? scope)
  if (!stat.isFile() || !isInProject || stat.size > MAX_OPENED_FILE_BYTES || LOCAL_DATA.test(real))
    return 'not imported'
  if (isInstalled(real)) return undefined

  const pinned = await snapshot.pin(real)
  if (pinned.holdsKey) return 'secret'
  if (snapshot.text(pinned).startsWith(SQLITE_HEADER)) return 'not imported'
  if (!(await git.isIgnored(real))) return undefined
  // Build output is ignored together with its assets.
  const shared = ancestorsOf(dirname(from)).find((folder) => isInside(real, folder))!
  return (await git.isIgnored(shared)) ? undefined : 'ignored'
}
