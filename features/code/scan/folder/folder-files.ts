import { lstatSync, readdirSync, readlinkSync, realpathSync } from 'node:fs'
import { basename, dirname, isAbsolute, join } from 'node:path'
import { meshStateDirectory } from '../../../../discovery/admission/mesh-paths.ts'
import { isOwnCache } from '../../format/own-cache.ts'
import { MAX_MANIFEST_FILES } from '../../format/read-manifest.ts'
import type { LeftOut, Reasons } from '../left-out.ts'
import { tooManyFiles } from '../own-tree.ts'
import { pace } from '../pace.ts'
import { relativePath, type Globs } from '../globs.ts'
import { ancestorsOf, isInside, isInstalled, isRepository, placeOf, statOf } from '../resolver.ts'
import { hidesSecret, isSecret } from '../secrets.ts'
import type { Settings } from '../settings.ts'
import type { Pinned } from '../snapshot.ts'
import type { ScanContext } from '../sources.ts'
import { hasBuildName, isNextBuild, isStandalone, isUnusedByNext } from './build-output.ts'

const VERSION_CONTROL = new Set(['.git', '.hg', '.svn', '.jj'])

/**
 * Git has been asked about a `ruled` folder, and has no rules for an `unruled` one. Build output keeps its
 * `node_modules`, and git has a say in it only if it tracks the file that the start needs.
 */
type Walk = 'ruled' | 'unruled' | 'output' | 'tracked output'

/** Collects the own files of a folder's version. Paths are absolute, and lead through no link. */
export class FolderFiles {
  readonly files = new Map<string, Pinned>()
  readonly folders = new Set<string>()
  /** The real target of each symbolic link. */
  readonly links = new Map<string, string>()
  /** What is sent although git ignores it, because the start needs it. */
  readonly buildOutput = new Set<string>()
  readonly #context: ScanContext
  readonly #secrets: ReadonlySet<string>
  readonly #persist: readonly string[]
  readonly #roots = new Set<string>()
  readonly #outputs = new Set<string>()
  readonly #ignored = new Set<string>()
  readonly #named = new Set<string>()
  /** By the folder of their package.json. */
  readonly #exclusions = new Map<string, Globs>()
  readonly #reasons: Reasons = new Map()

  constructor(context: ScanContext, secrets: ReadonlySet<string>, persist: readonly string[]) {
    this.#context = context
    this.#secrets = secrets
    this.#persist = persist
  }

  /** Adds all of a package that git does not ignore, and what its settings include. */
  async addPackage(folder: string, { files, named, exclusions }: Settings): Promise<void> {
    this.#exclusions.set(folder, exclusions)
    for (const path of named) this.#named.add(placeOf(path))
    const wasAdded = this.folders.has(folder)
    await this.#addRoot(folder)
    if (wasAdded) this.#removeExcluded(folder, exclusions)
    for (const path of files) await this.include(path)
  }

  /** Adds a file and the links on the way to it, unless it is a secret. */
  async include(path: string): Promise<void> {
    const real = realpathSync.native(path)
    const place = placeOf(path)
    if (this.#named.has(place) && !hidesSecret(place, real)) this.#named.add(real)
    if (this.#isSecret(place)) return void this.#reasons.set(place, 'secret')
    const links = real === path ? [] : ancestorsOf(path).filter((each) => lstatSync(each).isSymbolicLink())
    for (const link of links) this.links.set(placeOf(link), realpathSync.native(link))
    if (!isInstalled(real)) await this.#addFile(real)
  }

  /** Adds a real path that the start needs, with the whole build output that it lies in. */
  async addNeeded(path: string): Promise<void> {
    if (isInstalled(path) || this.#isExcluded(path) || this.#isPersisted(path)) return
    const chain = this.#chainOf(path)
    if (chain === undefined) return await this.#visit(path, 'unruled')
    const ignored = chain.findLast((each) => this.#ignored.has(each))
    const built = chain.findLast((each) => hasBuildName(each) || isNextBuild(each))
    const output = chain.find(isStandalone) ?? chain.findLast((each) => each === ignored || each === built)
    if (output === undefined || this.#outputs.has(output)) return
    this.#outputs.add(output)
    // A rule such as `dist/*` ignores the files one by one.
    if (ignored !== undefined) this.#ignored.add(output)
    await this.#visit(output, ignored === undefined ? 'tracked output' : 'output')
    if (ignored !== undefined && this.has(output)) this.buildOutput.add(output)
  }

  /** Adds what a link leads to, if that is outside of the folders so far and belongs to the project. */
  async addTargetOf(link: string): Promise<void> {
    const target = this.links.get(link)!
    if (this.#chainOf(target) !== undefined || this.#isPersisted(link) || this.#ignored.has(link)) return
    // An absolute link names a place on this machine, such as a disk with data.
    if (isAbsolute(readlinkSync(link)) || isInside(link, target)) return
    if (await this.#context.git.isIgnored(target)) this.#reasons.set(target, 'ignored')
    else if (statOf(target)?.isDirectory() === true) await this.#addRoot(target)
    else await this.#visit(target, 'unruled')
  }

  has(path: string): boolean {
    return this.files.has(path) || this.folders.has(path) || this.links.has(path)
  }

  isOutput(path: string): boolean {
    return ancestorsOf(path).some((each) => this.#outputs.has(each))
  }

  async isIgnored(path: string): Promise<boolean> {
    return this.#chainOf(path)?.some((each) => this.#ignored.has(each)) ?? (await this.#context.git.isIgnored(path))
  }

  /** The folders with a build's name that git ignores, or whose files it does, and that are not sent. */
  unsentBuilds(): string[] {
    const ignored = [...this.#reasons].filter(([, why]) => why === 'ignored').map(([path]) => path)
    const builds = new Set(ignored.flatMap((path) => this.#chainOf(path)?.findLast(hasBuildName) ?? []))
    return [...builds].filter(
      (path) => !this.isOutput(path) && !isNextBuild(path) && statOf(path)?.isDirectory() === true,
    )
  }

  /** What stays behind. Of a folder that is sent in part, it has the other parts. */
  leftOut(): Reasons {
    const parents = new Set([...this.files.keys(), ...this.links.keys()].map((path) => dirname(path)))
    const sentFolders = new Set([...parents, ...this.folders].flatMap(ancestorsOf))
    const reasons = new Map(this.#reasons)
    for (const [path, why] of reasons) {
      if (this.has(path) || sentFolders.has(path)) reasons.delete(path)
      if (this.has(path) || !sentFolders.has(path)) continue
      const children = readdirSync(path).map((name) => join(path, name))
      for (const child of children) if (!reasons.has(child)) reasons.set(child, why)
    }
    return reasons
  }

  /** A package may lie in another, which has added its files before its own settings were read. */
  #removeExcluded(folder: string, exclusions: Globs): void {
    for (const added of [this.files, this.folders, this.links]) {
      for (const path of added.keys()) {
        if (!isInside(dirname(path), folder) || path === join(folder, 'package.json')) continue
        if (!exclusions.excludes(relativePath(folder, path))) continue
        added.delete(path)
        this.#reasons.set(path, 'excluded')
      }
    }
  }

  async #addRoot(folder: string): Promise<void> {
    this.#roots.add(folder)
    if (!this.folders.has(folder)) await this.#addFolder(folder, await this.#askGit(folder))
  }

  async #askGit(folder: string): Promise<Walk> {
    const ignored = await this.#context.git.below(folder)
    for (const path of ignored ?? []) {
      // On macOS, git composes the accents that a folder's listing may have apart.
      this.#ignored.add(path)
      this.#ignored.add(join(folder, relativePath(folder, path).normalize('NFD')))
    }
    return ignored === undefined ? 'unruled' : 'ruled'
  }

  async #addFolder(folder: string, walk: Walk): Promise<void> {
    this.folders.add(folder)
    for (const name of readdirSync(folder).toSorted()) {
      const path = join(folder, name)
      if (VERSION_CONTROL.has(name) || isOwnCache(path)) continue
      // Packages are found through package.json, except those that a build has put into its output.
      if (name === 'node_modules' && !walk.endsWith('output')) continue
      const isIgnored = walk === 'output' ? this.#isPersisted(path) : this.#ignored.has(path)
      if ((isIgnored && !isEmptyFolder(path)) || isUnusedByNext(path)) this.#leave(path, 'ignored')
      else await this.#visit(path, walk)
    }
  }

  async #visit(path: string, walk: Walk): Promise<void> {
    await pace()
    if (this.#isExcluded(path) || path === meshStateDirectory()) return this.#leave(path, 'excluded')
    // Sockets, pipes and files that have just vanished have no content to send.
    const stat = lstatSync(path, { throwIfNoEntry: false })
    if (stat?.isFile() === true) await this.#addFile(path)
    else if (stat?.isSymbolicLink() === true) this.#addLink(path)
    else if (stat?.isDirectory() === true) {
      const hasNewRules = isRepository(path) || (walk === 'unruled' && statOf(join(path, '.gitignore')) !== undefined)
      await this.#addFolder(path, hasNewRules && walk !== 'output' ? await this.#askGit(path) : walk)
    }
  }

  async #addFile(file: string): Promise<void> {
    if (this.#isSecret(file)) return void this.#reasons.set(file, 'secret')
    const pinned = await this.#context.snapshot.pin(file)
    if (pinned.holdsKey && this.#isSecret(file, true)) return void this.#reasons.set(file, 'secret')
    this.files.set(file, pinned)
    if (this.files.size > MAX_MANIFEST_FILES) throw tooManyFiles("leave folders out with '!' in greenroom.include")
  }

  #addLink(path: string): void {
    if (this.#isSecret(path)) this.#reasons.set(path, 'secret')
    else if (statOf(path) !== undefined) this.links.set(path, realpathSync.native(path))
    // A build that copies a part of node_modules leaves many such links.
    else if (!isInstalled(path)) this.#context.warn(`${path} is not sent: it is a link that leads nowhere`)
  }

  /** The user's own `!` is the first reason, so that it silences the notes on the others. */
  #leave(path: string, why: LeftOut['why']): void {
    if (this.#isExcluded(path)) this.#reasons.set(path, 'excluded')
    else this.#reasons.set(path, this.#isSecret(path) ? 'secret' : why)
  }

  /** An installed package's files are public, whatever their names. */
  #isSecret(path: string, holdsKey = false): boolean {
    return this.#secrets.has(path) || (isSecret(path, this.#named, holdsKey) && !isInstalled(path))
  }

  #isExcluded(path: string): boolean {
    if (basename(path) === 'package.json' && this.#roots.has(dirname(path))) return false
    return this.#exclusions.entries().some(([folder, patterns]) => patterns.excludes(relativePath(folder, path)))
  }

  #isPersisted(path: string): boolean {
    return this.#persist.some((folder) => isInside(path, folder))
  }

  /** A path and the folders above it, up to its root but without it. Undefined if it lies in no root. */
  #chainOf(path: string): string[] | undefined {
    const chain = ancestorsOf(path)
    const root = chain.findIndex((each) => this.#roots.has(each))
    return root < 0 ? undefined : chain.slice(0, root)
  }
}

function isEmptyFolder(path: string): boolean {
  try {
    return lstatSync(path).isDirectory() && readdirSync(path).length === 0
  } catch {
    // An ignored folder need not be readable, as when a database in a container owns it.
    return false
  }
}
