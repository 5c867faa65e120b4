import { basename, dirname, join, sep } from 'node:path'
import { meshStateDirectory } from '../../../discovery/admission/mesh-paths.ts'
import { GreenroomError, InvalidArgument, describeError } from '../../../node/errors/errors.ts'
import { codeOf, isDiskFull } from '../../../node/files/private-files.ts'
import { shortageOf } from '../../../node/system/shortage.ts'
import {
  MANIFEST_FORMAT,
  encodeManifest,
  type CodeVersion,
  type EncodedManifest,
  type FileEntry,
  type HostPackage,
  type Platform,
} from '../format/manifest.ts'
import { showPlatform } from '../format/platform.ts'
import { MAX_MANIFEST_FILES, readManifest } from '../format/read-manifest.ts'
import { Cache } from './cache.ts'
import { isCode } from './find-imports.ts'
import { OwnTrees, tooManyFiles, type OwnTree } from './own-tree.ts'
import { pace } from './pace.ts'
import { packageFilesOf, readPackageFile, type PackageFile, type PackageFiles } from './package-files.ts'
import { fromHost, isLocalAddon, isOwnPlatform, packageTreeOf, wrongPlatform } from './package-tree.ts'
import { Resolver, ancestorsOf, isInstalled } from './resolver.ts'
import { Snapshot, type Pinned } from './snapshot.ts'

/** A version that was made from the files on this machine. */
export interface ProjectVersion extends CodeVersion {
  /** The project folder: the common ancestor of everything that is sent. */
  readonly folder: string
  /** Each entry's path below the version's tree. For an entry in a package, it leads through a link. */
  readonly entries: readonly string[]
  /** The own files that are not code, a source map or a package.json. */
  readonly dataFiles: readonly string[]
  readonly packages: readonly ShippedPackage[]
  /** The imports that lead to no file. */
  readonly unresolved: OwnTree['unresolved']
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

/** A manifest's entries, with absolute paths. */
interface Tree<File = FileEntry> {
  readonly files: File[]
  readonly links: Map<string, string>
  readonly hostPackages: HostPackage[]
}

/** The code of one actor. It pins each own file at its first use. */
export class Project {
  readonly #options: ProjectOptions
  readonly #closed = new AbortController()
  readonly #resolver = new Resolver()
  readonly #cache: Cache
  readonly #snapshot: Snapshot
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
    this.#ownTrees = new OwnTrees(this.#resolver, this.#snapshot, this.#cache, this.#warn)
  }

  /**
   * The version that runs these modules on a platform. The same arguments give the same version.
   *
   * @param entries absolute paths
   * @throws InvalidArgument when no host will do, as for a secret file
   * @throws GreenroomError `WRONG_PLATFORM` when a host of another platform may
   */
  version(entries: readonly string[], platform: Platform): Promise<ProjectVersion> {
    const key = JSON.stringify([entries, showPlatform(platform)])
    let version = this.#versions.get(key)
    if (version === undefined) {
      version = this.#lastScan.then(() => this.#scan(entries, platform)).catch(explain)
      this.#versions.set(key, version)
      // A failure is not kept, so that installing a missing build helps a running program too.
      this.#lastScan = version.catch(() => this.#versions.delete(key))
    }
    return version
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

  async #scan(entries: readonly string[], platform: Platform): Promise<ProjectVersion> {
    this.#closed.signal.throwIfAborted()
    const own = await this.#ownTrees.collect(entries)
    const { packages, direct, indirect, isBound } = await packageTreeOf(own, platform, this.#resolver, this.#warn)
    const installed = await this.#filesOf(packages.keys())
    for (const [path, folder] of indirect.folders) if (path !== folder) installed.links.set(path, folder)
    installed.hostPackages.push(...indirect.fromHost.values())

    const addon = [...own.files.keys(), ...installed.files.map(({ path }) => path)].find(isLocalAddon)
    if (addon !== undefined && !isOwnPlatform(platform)) {
      const name = packages.get(ancestorsOf(addon).find((folder) => packages.has(folder)) ?? '')?.name
      const cure = name === undefined ? 'ship from a machine like the host' : fromHost(name)
      throw wrongPlatform(`${addon} was built for this machine, and does not run`, platform, cure)
    }

    const links = new Map([...own.links, ...direct.folders])
    const folder = commonFolderOf([
      ...[...own.files.keys(), ...[...own.library].map((file) => this.#packageJsonOf(file))].map(dirname),
      ...[links, indirect.folders].flatMap((map) => [...map].flatMap(([path, target]) => [dirname(path), target])),
      ...[direct, indirect].flatMap(({ fromHost: hosts }) => [...hosts.keys()]),
    ])
    const files = new Map([...own.files, ...(await this.#standInsOf(own, folder))])
    const mine: Tree = {
      files: [...files].map(([path, pinned]) => ({ path, ...pinned })),
      // A package that lies in another is reached through that one's link.
      links: new Map(
        [...links].filter(([path]) => !ancestorsOf(dirname(path)).some((above) => direct.folders.has(above))),
      ),
      hostPackages: [...direct.fromHost.values()],
    }
    const only = isBound || addon !== undefined ? platform : undefined
    const ofPackages = packages.size === 0 ? undefined : await encode(installed, folder, only, undefined)
    const ofOwn = await encode(mine, folder, only, ofPackages)
    if (ofPackages !== undefined && this.#cache.get(ofPackages.id, '') === undefined) {
      await check(ofPackages, folder)
      this.#cache.set(ofPackages.id, '', 'checked')
    }
    await check(ofOwn, folder, ofPackages)
    await this.#cache.trim()
    this.#warnOfEdits(own)

    const show = (path: string): string => pathIn(folder, path)
    return {
      id: ofOwn.id,
      manifests: ofPackages === undefined ? [ofOwn] : [ofPackages, ofOwn],
      read: (wanted) => this.#read(wanted, installed.files),
      folder,
      entries: own.entries.map(show),
      dataFiles: ofOwn.manifest.files.map(({ path }) => path).filter(isData),
      packages: [...packages].map(([path, about]) => {
        const sizes = this.#packages.get(path)!.files.map(({ size }) => size)
        return { ...about, path: show(path), files: sizes.length, bytes: sizes.reduce((sum, size) => sum + size, 0) }
      }),
      unresolved: own.unresolved.map(({ file, specifier }) => ({ file: show(file), specifier })),
    }
  }

  async #filesOf(folders: Iterable<string>): Promise<Tree<PackageFile>> {
    const tree: Tree<PackageFile> = { files: [], links: new Map(), hostPackages: [] }
    for (const folder of folders) {
      this.#closed.signal.throwIfAborted()
      const listed = this.#packages.get(folder) ?? (await packageFilesOf(folder, this.#cache, this.#warn))
      this.#packages.set(folder, listed)
      for (const file of listed.files) tree.files.push(file)
      for (const [path, target] of listed.links) tree.links.set(path, target)
      if (tree.files.length > MAX_MANIFEST_FILES) throw tooManyFiles('add large packages to greenroom.hostPackages')
    }
    return tree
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

  #warnOfEdits(own: OwnTree): void {
    const edited = [...own.files].filter(
      ([file, { mtimeMs }]) => mtimeMs > performance.timeOrigin && !this.#warned.has(file),
    )
    if (edited.length === 0) return
    for (const [file] of edited) this.#warned.add(file)
    const others = edited.length === 1 ? '' : ` and ${edited.length - 1} more`
    this.#warn(`${edited[0]![0]}${others} changed after this program started: hosts get the new content, so restart it`)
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

/** Sorts the entries, so that the order of the scan does not matter. */
async function encode(
  tree: Tree,
  folder: string,
  only: Platform | undefined,
  packages: EncodedManifest | undefined,
): Promise<EncodedManifest> {
  const sorted = <T extends { readonly path: string }>(entries: readonly T[]): T[] =>
    entries
      .map((entry) => ({ ...entry, path: pathIn(folder, entry.path) }))
      .toSorted((a, b) => (a.path < b.path ? -1 : 1))
  const links = [...tree.links].map(([path, target]) => ({
    path,
    target: pathIn(folder, target),
    inPackages: (packages !== undefined && isInstalled(target)) || undefined,
  }))
  await pace()
  return encodeManifest({
    format: MANIFEST_FORMAT,
    files: sorted(tree.files.map(({ path, hash, size, executable }) => ({ path, hash, size, executable }))),
    links: sorted(links),
    hostPackages: sorted(tree.hostPackages),
    packages: packages?.id,
    platform: only && { os: only.os, cpu: only.cpu, libc: only.libc },
  })
}

/** Checks a manifest as a host will. */
async function check({ bytes }: EncodedManifest, folder: string, packages?: EncodedManifest): Promise<void> {
  await pace()
  try {
    readManifest(bytes, packages)
  } catch (cause) {
    const why = (cause as Error).message
    const cure = why.includes('node_modules/')
      ? '. A package can be left to the hosts, with greenroom.hostPackages'
      : ''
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

/** A manifest's form of a path in a folder. */
function pathIn(folder: string, path: string): string {
  return path.slice(folder.length + (folder.endsWith(sep) ? 0 : 1)).replaceAll(sep, '/')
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
