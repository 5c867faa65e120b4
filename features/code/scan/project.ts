import { basename, dirname, join, sep } from 'node:path'
import { meshStateDirectory } from '../../../discovery/admission/mesh-paths.ts'
import { GreenroomError, InvalidArgument, describeError } from '../../../node/errors/errors.ts'
import { codeOf, isDiskFull } from '../../../node/files/private-files.ts'
import { shortageOf } from '../../../node/system/shortage.ts'
import type { CodeVersion, EncodedManifest, FileEntry, Platform } from '../format/manifest.ts'
import { showPlatform } from '../format/platform.ts'
import { MAX_MANIFEST_FILES, readManifest, refusedPathsIn } from '../format/read-manifest.ts'
import { Cache } from './cache.ts'
import { commandLinksOf } from './commands.ts'
import { encodeTrees, pathIn, type Tree } from './encode-trees.ts'
import { isCode } from './find-imports.ts'
import type { FolderStart } from './folder/folder-tree.ts'
import { GitIgnores } from './git-ignores.ts'
import { listLeftOut, type LeftOut, type Reasons } from './left-out.ts'
import { OwnTrees, tooManyFiles, type OwnTree } from './own-tree.ts'
import { pace } from './pace.ts'
import {
  packageFilesOf,
  readPackageFile,
  withoutExcluded,
  type PackageFile,
  type PackageFiles,
} from './package-files.ts'
import {
  fromHost,
  isLocalAddon,
  isOwnPlatform,
  packageTreeOf,
  wrongPlatform,
  type PackageTree,
} from './package-tree.ts'
import { Resolver, ancestorsOf, isInstalled } from './resolver.ts'
import { realPathsOf } from './secrets.ts'
import { Snapshot, type Pinned } from './snapshot.ts'
import type { ScanContext } from './sources.ts'

/** A version that was made from the files on this machine. */
export interface ProjectVersion extends CodeVersion {
  /** The project folder: the common ancestor of everything that is sent. */
  readonly folder: string
  /** Each entry's path below the version's tree. For an entry in a package, it leads through a link. */
  readonly entries: readonly string[]
  /** The own files that are not code, a source map, a package.json or build output. */
  readonly dataFiles: readonly string[]
  readonly packages: readonly ShippedPackage[]
  /** The imports that lead to no file. */
  readonly unresolved: OwnTree['unresolved']
  /** What stays on this machine. */
  readonly leftOut: readonly LeftOut[]
  /** What a folder sends although git ignores it, because the start needs it. */
  readonly buildOutput: readonly string[]
}

interface ShippedPackage {
  readonly name: string
  readonly version: string
  readonly path: string
  readonly files: number
  readonly bytes: number
}

export interface ProjectOptions {
  /** Where the hashes of installed packages are kept between runs. Default: a folder in the state directory. */
  readonly cacheFolder?: string | undefined
  readonly warn: (message: string) => void
}

/** The files of a version's packages. */
interface Installed extends Tree<PackageFile> {
  /** Paths are absolute. */
  readonly packages: ShippedPackage[]
  readonly leftOut: Reasons
}

/** The code of one actor. It pins each own file at its first use. */
export class Project {
  readonly #options: ProjectOptions
  readonly #closed = new AbortController()
  readonly #resolver = new Resolver()
  readonly #cache: Cache
  readonly #snapshot: Snapshot
  readonly #context: ScanContext
  readonly #ownTrees: OwnTrees
  readonly #packages = new Map<string, PackageFiles>()
  readonly #versions = new Map<string, Promise<ProjectVersion>>()
  readonly #warned = new Set<string>()
  /** Scans run one after the other, because they append to one snapshot. */
  #lastScan: Promise<unknown> = Promise.resolve()

  constructor(options: ProjectOptions) {
    this.#options = options
    const { cacheFolder = join(meshStateDirectory(), 'code-hashes') } = options
    this.#cache = new Cache(cacheFolder)
    this.#snapshot = new Snapshot(cacheFolder, this.#closed.signal)
    const git = new GitIgnores(this.#closed.signal)
    this.#context = { resolver: this.#resolver, snapshot: this.#snapshot, cache: this.#cache, git, warn: this.#warn }
    this.#ownTrees = new OwnTrees(this.#context)
  }

  /**
   * The version that runs these modules on a platform. The same arguments give the same version.
   *
   * @param entries absolute paths
   * @param secrets absolute paths of files that are never sent
   * @throws InvalidArgument when no host will do, as for a secret file
   * @throws GreenroomError `WRONG_PLATFORM` when a host of another platform may
   */
  version(entries: readonly string[], platform: Platform, secrets: readonly string[] = []): Promise<ProjectVersion> {
    const key = JSON.stringify([entries, secrets, showPlatform(platform)])
    return this.#once(key, () => this.#scanFiles(entries, platform, realPathsOf(secrets)))
  }

  /**
   * The version that runs a whole project on a platform. Its one entry is the path of the folder's package.json.
   *
   * @throws InvalidArgument when no host will do, as for a dependency that is not installed
   * @throws GreenroomError `WRONG_PLATFORM` when a host of another platform may
   */
  folderVersion(folder: string, start: FolderStart, platform: Platform): Promise<ProjectVersion> {
    return this.#once(JSON.stringify([folder, start, showPlatform(platform)]), async () => {
      const { folderTreeOf } = await import('./folder/folder-tree.ts')
      return await this.#versionOf(await folderTreeOf(folder, start, this.#context), platform)
    })
  }

  #once(key: string, scan: () => Promise<ProjectVersion>): Promise<ProjectVersion> {
    return this.#versions.getOrInsertComputed(key, () => {
      const version = this.#lastScan
        .then(() => this.#closed.signal.throwIfAborted())
        .then(scan)
        .catch(explain)
      // A failure is not kept, so that installing a missing build helps a running program too.
      this.#lastScan = version.catch(() => this.#versions.delete(key))
      return version
    })
  }

  /** Ends running scans and frees the snapshot. */
  async close(): Promise<void> {
    this.#closed.abort(new GreenroomError('CODE_UNAVAILABLE', 'the actor that ships this code has stopped'))
    await this.#lastScan
  }

  readonly #warn = (message: string): void => {
    if (!this.#warned.has(message)) this.#options.warn(message)
    this.#warned.add(message)
  }

  /** A file that only a `new URL` names may never be opened on a host, so it must not fail the scan. */
  async #scanFiles(
    entries: readonly string[],
    platform: Platform,
    secrets: ReadonlySet<string>,
  ): Promise<ProjectVersion> {
    const opened = new Set<string>()
    const scan = async (accepts: (path: string) => boolean): Promise<ProjectVersion> => {
      const follows = (path: string): boolean => {
        opened.add(path)
        return accepts(path)
      }
      const own = await this.#ownTrees.collect(entries, { secrets, follows })
      return await this.#versionOf(own, platform)
    }
    try {
      return await scan(() => true)
    } catch (error) {
      if (opened.size === 0) throw error
      // Most faults come from what a script imports. The last attempt reports any that is the program's own.
      const version = await scan((path) => !isCode(path)).catch(() => scan(() => false))
      this.#warn(`some files that a new URL() names are not sent: ${(error as Error).message}`)
      return version
    }
  }

  async #versionOf(own: OwnTree, platform: Platform): Promise<ProjectVersion> {
    const tree = await packageTreeOf(own, platform, this.#context)
    const installed = await this.#filesOf(tree)
    const hasAddon = checkAddons([...own.files.keys(), ...installed.files.map(({ path }) => path)], tree, platform)
    const folder = this.#projectFolderOf(own, tree)
    const mine = await this.#ownFilesOf(own, tree, folder)
    const commands = this.#linkCommands(tree, mine, installed)
    const manifests = await encodeTrees(mine, tree.packages.size === 0 ? undefined : installed, {
      folder,
      isFolder: own.isFolder,
      platform: tree.isBound || hasAddon ? platform : undefined,
      commands,
      onDangling: (path, target) => {
        // In node_modules, that is the wanted effect of a `!` pattern.
        if (!isInstalled(path)) this.#warn(`${path} is not sent: it links to ${target}, which stays behind`)
      },
    })
    await this.#check(manifests, folder)

    const show = (path: string): string => pathIn(folder, path)
    const isBuilt = (file: string): boolean => ancestorsOf(file).some((path) => own.buildOutput.has(path))
    return {
      id: manifests.at(-1)!.id,
      manifests,
      read: (wanted) => this.#read(wanted, installed.files),
      folder,
      entries: own.entries.map(show),
      dataFiles: [...own.files.keys()]
        .filter((file) => isData(file) && !isBuilt(file))
        .map(show)
        .toSorted(),
      packages: installed.packages.map((each) => ({ ...each, path: show(each.path) })),
      unresolved: own.unresolved.map(({ file, specifier }) => ({ file: show(file), specifier })),
      leftOut: listLeftOut(new Map([...own.leftOut, ...tree.leftOut, ...installed.leftOut]), folder),
      buildOutput: [...own.buildOutput].map(show).toSorted(),
    }
  }

  async #filesOf({ packages, indirect, exclusions }: PackageTree): Promise<Installed> {
    const installed: Installed = {
      files: [],
      links: new Map([...indirect.folders].filter(([path, folder]) => path !== folder)),
      hostPackages: [...indirect.fromHost.values()],
      folders: [],
      packages: [],
      leftOut: new Map(),
    }
    for (const [folder, { name, version }] of packages) {
      this.#closed.signal.throwIfAborted()
      const listed = this.#packages.get(folder) ?? (await packageFilesOf({ name, folder }, this.#cache, this.#warn))
      this.#packages.set(folder, listed)
      const { files, links, excluded } = withoutExcluded(listed, { name, folder }, exclusions)
      for (const file of files) installed.files.push(file)
      for (const [path, target] of links) installed.links.set(path, target)
      for (const path of excluded) installed.leftOut.set(path, 'excluded')
      const bytes = files.reduce((sum, { size }) => sum + size, 0)
      installed.packages.push({ name, version, path: folder, files: files.length, bytes })
      if (installed.files.length > MAX_MANIFEST_FILES)
        throw tooManyFiles('add large packages to greenroom.hostPackages')
    }
    return installed
  }

  #projectFolderOf(own: OwnTree, { direct, indirect }: PackageTree): string {
    const standIns = [...own.library].map((file) => this.#packageJsonOf(file))
    return commonFolderOf([
      ...own.folders,
      ...[...own.files.keys(), ...own.links.keys(), ...standIns].map((path) => dirname(path)),
      // A folder's link may lead to a place that is not sent.
      ...(own.isFolder ? [] : own.links.values()),
      ...[...direct.folders, ...indirect.folders].flatMap(([path, target]) => [dirname(path), target]),
      ...direct.fromHost.keys(),
      ...indirect.fromHost.keys(),
    ])
  }

  async #ownFilesOf(own: OwnTree, { direct }: PackageTree, folder: string): Promise<Tree> {
    const files = new Map([...own.files, ...(await this.#standInsOf(own, folder))])
    // A package that lies in another is reached through that one's link.
    const isNested = (path: string): boolean => ancestorsOf(dirname(path)).some((above) => direct.folders.has(above))
    return {
      files: [...files].map(([path, pinned]) => ({ path, ...pinned })),
      links: new Map([...own.links, ...direct.folders].filter(([path]) => !isNested(path))),
      hostPackages: [...direct.fromHost.values()],
      folders: [...own.folders],
    }
  }

  /** Adds each link of a `.bin` folder to the tree in which its package is found. Returns the commands' files. */
  #linkCommands({ indirect }: PackageTree, mine: Tree, installed: Tree): Set<string> {
    // A node_modules in build output stays as the build has made it.
    const built = new Set(mine.folders)
    const placed = [...mine.links, ...indirect.folders].filter(([path]) => !built.has(dirname(path)))
    const links = commandLinksOf(new Map(placed), this.#resolver)
    for (const { path, target, packagePath } of links) {
      const tree = mine.links.has(packagePath) ? mine : installed
      tree.links.set(path, target)
    }
    return new Set(links.map(({ target }) => target))
  }

  async #check(manifests: readonly EncodedManifest[], folder: string): Promise<void> {
    const ofPackages = manifests.at(-2)
    if (ofPackages !== undefined && this.#cache.get(ofPackages.id, '') === undefined) {
      await check(ofPackages, folder)
      this.#cache.set(ofPackages.id, '', 'checked')
    }
    await check(manifests.at(-1)!, folder, ofPackages)
    await this.#cache.trim()
  }

  /**
   * For a program that imports greenroom's sources by a relative path, as its examples do: in place of each such file,
   * one that exports the same file of the host's copy. The store links that copy two folders above each tree.
   */
  async #standInsOf(own: OwnTree, folder: string): Promise<Map<string, Pinned>> {
    const standIns = new Map<string, Pinned>()
    const add = async (file: string, text: string): Promise<void> =>
      void standIns.set(file, await this.#snapshot.append([Buffer.from(text)]))
    for (const file of own.library) {
      const json = this.#packageJsonOf(file)
      const up = '../'.repeat(pathIn(folder, file).split('/').length + 1)
      await add(file, `export * from '${up}node_modules/greenroom/${pathIn(dirname(json), file)}'\n`)
      await add(json, '{ "name": "greenroom", "type": "module" }\n')
    }
    return standIns
  }

  #packageJsonOf(file: string): string {
    return join(this.#resolver.scopeOf(file)!, 'package.json')
  }

  async *#read(files: readonly FileEntry[], installed: readonly PackageFile[]): AsyncGenerator<Uint8Array> {
    const byHash = new Map<string, PackageFile>()
    for (const file of installed) byHash.set(file.hash, file)
    for (const file of files) {
      this.#closed.signal.throwIfAborted()
      yield* this.#snapshot.has(file.hash) ? this.#snapshot.read(file) : readPackageFile(byHash.get(file.hash)!)
    }
  }
}

/** Whether some file was compiled for this machine. @throws GreenroomError `WRONG_PLATFORM` if the host is unlike it */
function checkAddons(files: readonly string[], { packages }: PackageTree, platform: Platform): boolean {
  const addon = files.find(isLocalAddon)
  if (addon === undefined) return false
  if (isOwnPlatform(platform)) return true
  const name = packages.get(ancestorsOf(addon).find((folder) => packages.has(folder)) ?? '')?.name
  const cure = name === undefined ? 'ship from a machine like the host' : fromHost(name)
  throw wrongPlatform(`${addon} was built for this machine, and does not run`, platform, cure)
}

/** Checks a manifest as a host will. */
async function check({ bytes }: EncodedManifest, folder: string, packages?: EncodedManifest): Promise<void> {
  await pace()
  try {
    readManifest(bytes, packages)
  } catch (cause) {
    const why = (cause as Error).message
    const isInPackage = refusedPathsIn(cause as Error).some((path) => path.includes('node_modules/'))
    const cure = isInPackage
      ? '. A package can be left to the hosts, with greenroom.hostPackages'
      : ". A '!' pattern in greenroom.include leaves out a file that is not imported"
    throw new InvalidArgument(`${folder} cannot be shipped: ${why}${cure}`, { cause })
  }
}

/** The common ancestor of some folders. It is never in `node_modules`, where Node strips no types. */
function commonFolderOf(all: readonly string[]): string {
  const folders = [...new Set(all.map((path) => path.replace(/[\\/]node_modules([\\/].*)?$/, '') || sep))]
  const common = ancestorsOf(folders[0] ?? sep).find((above) =>
    folders.every((path) => (path + sep).startsWith(join(above, sep))),
  )
  if (common === undefined) throw new InvalidArgument('the files to ship are on several drives: move them to one')
  return common
}

function isData(path: string): boolean {
  return !isCode(path.replace(/\.map$/, '')) && basename(path) !== 'package.json'
}

/** A system's error names no cure. */
function explain(error: unknown): never {
  if (error instanceof GreenroomError || codeOf(error) === undefined) throw error
  const cure = isDiskFull(error)
    ? 'free some space for a temporary copy'
    : (shortageOf(error) ?? 'make the file readable, or leave it out')
  throw new InvalidArgument(`the code cannot be shipped (${describeError(error)}): ${cure}`, { cause: error })
}
