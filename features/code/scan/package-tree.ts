import { readFileSync, readdirSync, realpathSync } from 'node:fs'
import { dirname, join, sep } from 'node:path'
import { GreenroomError, InvalidArgument } from '../../../node/errors/errors.ts'
import type { HostPackage, Platform } from '../format/manifest.ts'
import { ownPlatform, showPlatform } from '../format/platform.ts'
import type { Reasons } from './left-out.ts'
import type { OwnTree } from './own-tree.ts'
import { pace } from './pace.ts'
import type { Globs } from './globs.ts'
import {
  type Dependency,
  fieldOf,
  isFile,
  isInstalled,
  listedIn,
  modulesFolderOf,
  type PackageJson,
  type Resolver,
  statOf,
} from './resolver.ts'
import { exclusionsOf } from './settings.ts'
import type { ScanContext } from './sources.ts'

/** Hidden folders of package managers, caches, and what an interrupted npm leaves. */
const NOT_GENERATED = /^\.(bin|pnpm.*|bun|deno|store|staging|ignored.*|git|vite.*|astro|te?mp|.*cache.*|.+-\w{8})$/

/** The installed packages that some own files need on one platform. Paths are absolute. */
export interface PackageTree {
  /** By real folder. */
  readonly packages: ReadonlyMap<string, { readonly name: string; readonly version: string }>
  /** The packages that own files import, and those that other packages do. */
  readonly direct: Placed
  readonly indirect: Placed
  /** Whether some package runs only on some platforms. */
  readonly isBound: boolean
  /** What `!` patterns take out of the packages. */
  readonly exclusions: Globs
  readonly leftOut: Reasons
}

/** What lookups in `node_modules` must find, by path. */
interface Placed {
  readonly folders: Map<string, string>
  readonly fromHost: Map<string, HostPackage>
}

type Need = 'required' | 'optional' | 'optional peer'

const PLATFORM_FIELDS = ['os', 'cpu', 'libc'] as const

/** By real folder. */
type Packages = ReadonlyMap<string, { readonly name: string }>

/** @throws GreenroomError `WRONG_PLATFORM` if a package's build for that platform is not installed here */
export async function packageTreeOf(own: OwnTree, platform: Platform, context: ScanContext): Promise<PackageTree> {
  return await new PackageScan(own, platform, context).collect()
}

class PackageScan {
  readonly #own: OwnTree
  readonly #platform: Platform
  readonly #resolver: Resolver
  readonly #warn: ScanContext['warn']
  readonly #exclusions: Globs
  readonly #listed: ReturnType<Resolver['listedAround']>
  readonly #packages = new Map<string, { name: string; version: string }>()
  readonly #direct: Placed = { folders: new Map(), fromHost: new Map() }
  readonly #indirect: Placed = { folders: new Map(), fromHost: new Map() }
  /** The builds for the platform that are not installed, by the folder of the package that needs them. */
  readonly #missingBuilds = new Map<string, string[]>()
  /** Optional peers that are sent only if something else needs them. */
  readonly #sparePeers: Dependency[] = []
  readonly #leftOut: Reasons = new Map()

  constructor(own: OwnTree, platform: Platform, { resolver, warn }: ScanContext) {
    this.#own = own
    this.#platform = platform
    this.#resolver = resolver
    this.#warn = warn
    // The project's patterns come last, so that they overrule those of its siblings.
    this.#exclusions = exclusionsOf(...own.scopes.toReversed().map((scope) => this.#jsonOf(scope)))
    this.#listed = resolver.listedAround(own.scopes)
  }

  async collect(): Promise<PackageTree> {
    const packages = this.#packages
    for (const dependency of this.#own.dependencies) this.#add(dependency, this.#direct)
    for (const [folder, { name }] of packages) {
      await pace()
      this.#addDependenciesOf(folder, name)
    }
    this.#refuseMissingBuilds()
    await this.#addUndeclared()
    this.#settleSparePeers()
    this.#nameUnsent()
    return {
      packages,
      direct: this.#direct,
      indirect: this.#indirect,
      isBound: packages.keys().some((folder) => PLATFORM_FIELDS.some((field) => field in this.#jsonOf(folder))),
      exclusions: this.#exclusions,
      leftOut: this.#leftOut,
    }
  }

  #add({ name, path, folder, isOptional }: Dependency, placed: Placed): void {
    const json = this.#jsonOf(folder)
    const version = typeof json.version === 'string' ? json.version : ''
    if (json.name === 'greenroom' && !this.#own.isFolder)
      throw new InvalidArgument(`${path} cannot be shipped: hosts use their own greenroom, so import it by that name`)
    if (this.#own.hostPackages.has(name)) return void placed.fromHost.set(path, { path, name, version })
    if (this.#isExcluded(name)) return void this.#leftOut.set(path, 'excluded')
    if (!runsOn(json, this.#platform)) {
      if (isOptional === true) return
      throw wrongPlatform(`the package '${name}' does not run`, this.#platform, fromHost(name))
    }
    placed.folders.set(path, folder)
    this.#packages.set(folder, { name, version })
  }

  #addDependenciesOf(folder: string, dependent: string): void {
    const absent: string[] = []
    const foreign: string[] = []
    for (const [name, need] of dependenciesOf(this.#jsonOf(folder))) {
      const dependency = this.#resolver.lookUp(name, folder)
      if (name === 'greenroom' && !(this.#own.isFolder && isInstalled(dependency?.folder ?? ''))) continue
      if (dependency === undefined) absent.push(name)
      else if (need !== 'required' && !runsOn(this.#jsonOf(dependency.folder), this.#platform)) foreign.push(name)
      else if (need === 'optional peer' && this.#isSpare(name, dependent)) this.#sparePeers.push(dependency)
      else if (isInstalled(dependency.folder) || this.#own.hostPackages.has(name)) this.#add(dependency, this.#indirect)
      else this.#addSibling(dependency, dependent, need)
    }
    if (!isOwnPlatform(this.#platform) && foreign.length > 0) this.#checkBuilds(folder, dependent, absent, foreign)
  }

  /** Whether an optional peer is installed only for development. */
  #isSpare(name: string, dependent: string): boolean {
    const { production, development } = this.#listed
    if (this.#own.hostPackages.has(name)) return false
    // A development package that is sent may well use another.
    if (development.has(name)) return !development.has(dependent)
    // A folder sends the whole production tree, so it has an unlisted peer anyway if that belongs to it.
    return this.#own.isFolder && !production.has(name)
  }

  /** Only a folder always runs with its packages and own files in one tree. */
  #addSibling({ name, path, folder }: Dependency, dependent: string, need: Need): void {
    if (this.#own.folders.has(folder)) return void this.#direct.folders.set(path, folder)
    const why = `the installed package '${dependent}' depends on '${name}', which is linked to ${folder}`
    const cure = this.#own.isFolder
      ? `add '${name}' to the project's dependencies`
      : `install a packed copy of '${name}', or ${fromHost(dependent)}`
    const fault = this.#own.isFolder ? 'That folder is not sent' : 'Shipped packages cannot import your own files'
    if (need === 'required') throw new InvalidArgument(`${why}. ${fault}: ${cure}`)
    this.#warn(`${why}. On a host it will not find it: ${cure}`)
  }

  /** @param foreign its optional dependencies that are installed, but do not run on the platform */
  #checkBuilds(folder: string, dependent: string, absent: readonly string[], foreign: readonly string[]): void {
    const ranges = fieldOf(this.#jsonOf(folder), 'optionalDependencies')
    const builds = buildsFor(this.#platform, Object.keys(ranges))
    const needed = builds
      .filter((name) => absent.includes(name) && !this.#isExcluded(name))
      .map((name) => `${name}@${String(ranges[name])}`)
    if (needed.length > 0) this.#missingBuilds.set(folder, needed)
    // An extra for one system, such as fsevents, is not a build.
    if (builds.length === 0 && buildsFor(ownPlatform(), foreign).length > 0)
      throw wrongPlatform(`the package '${dependent}' has no build that runs`, this.#platform, fromHost(dependent))
  }

  #refuseMissingBuilds(): void {
    if (this.#missingBuilds.size === 0) return
    const names = new Set(this.#missingBuilds.keys().map((folder) => `'${this.#packages.get(folder)!.name}'`))
    const cure = installAdvice(this.#missingBuilds, this.#platform)
    throw wrongPlatform(`the installed builds of ${[...names].join(', ')} do not run`, this.#platform, cure)
  }

  async #addUndeclared(): Promise<void> {
    for (const [path, folder] of hoistedLinksOf(this.#packages)) this.#indirect.folders.set(path, folder)
    for (const generated of await generatedFoldersOf(this.#packages, this.#own.isFolder ? 'all' : 'used'))
      this.#add(generated, this.#indirect)
  }

  #settleSparePeers(): void {
    for (const peer of this.#sparePeers) {
      if (this.#packages.has(peer.folder)) this.#add(peer, this.#indirect)
      // A folder names all of its development packages anyway.
      else if (!this.#own.isFolder) this.#leave(peer, 'development')
    }
  }

  /** Names the listed packages that stay behind. */
  #nameUnsent(): void {
    const { scopes, isFolder } = this.#own
    for (const scope of scopes) {
      const json = this.#jsonOf(scope)
      // Those of greenroom's own examples are on the host.
      if (json.name === 'greenroom') continue
      const production = listedIn(json, 'dependencies').filter((name) => !name.startsWith('@types/'))
      const development = isFolder ? listedIn(json, 'devDependencies') : []
      for (const name of [...production, ...development]) {
        const listed = this.#resolver.lookUp(name, scope)
        if (listed === undefined || this.#isOnHost(listed)) continue
        this.#leave(listed, production.includes(name) ? 'not imported' : 'development')
      }
    }
  }

  #isOnHost({ name, path, folder }: Dependency): boolean {
    const { hostPackages, links } = this.#own
    return name === 'greenroom' || hostPackages.has(name) || links.has(path) || this.#packages.has(folder)
  }

  #leave({ name, path }: Dependency, why: 'development' | 'not imported'): void {
    this.#leftOut.set(path, this.#isExcluded(name) ? 'excluded' : why)
  }

  #isExcluded(name: string): boolean {
    return this.#exclusions.excludes(`node_modules/${name}`)
  }

  #jsonOf(folder: string): PackageJson {
    return this.#resolver.packageIn(folder) ?? {}
  }
}

/** Whether a file is an addon that was compiled or downloaded for this machine when its package was installed. */
export function isLocalAddon(file: string): boolean {
  return /[\\/](build[\\/](Release|Debug)|lib[\\/]binding)[\\/].*\.node$/.test(file)
}

export function isOwnPlatform(platform: Platform): boolean {
  return PLATFORM_FIELDS.every((field) => platform[field] === ownPlatform()[field])
}

export function wrongPlatform(what: string, platform: Platform, cure: string): GreenroomError {
  return new GreenroomError('WRONG_PLATFORM', `${what} on ${showPlatform(platform)}: ${cure}`)
}

export function fromHost(name: string): string {
  return `install '${name}' in the host's directory and add it to greenroom.hostPackages`
}

/** Each dependency's name, and whether it is optional. */
function dependenciesOf(json: PackageJson): Map<string, Need> {
  const meta = fieldOf(json, 'peerDependenciesMeta')
  const bundled = [json.bundleDependencies, json.bundledDependencies].flat().filter((name) => typeof name === 'string')
  const all = new Map<string, Need>()
  for (const name of Object.keys({ ...meta, ...fieldOf(json, 'peerDependencies') }))
    all.set(name, fieldOf(meta, name).optional === true ? 'optional peer' : 'required')
  for (const name of [...bundled, ...Object.keys(fieldOf(json, 'dependencies'))]) all.set(name, 'required')
  for (const name of Object.keys(fieldOf(json, 'optionalDependencies'))) all.set(name, 'optional')
  return all
}

/** As npm checks it: a list names the allowed values, or the refused ones after `!`. */
function runsOn(json: PackageJson, platform: Platform): boolean {
  return PLATFORM_FIELDS.every((field) => {
    const values = [json[field]].flat().filter((value) => typeof value === 'string')
    const allowed = values.filter((value) => !value.startsWith('!') && value !== 'any')
    const value = platform[field]
    return value === undefined || (!values.includes(`!${value}`) && (allowed.length === 0 || allowed.includes(value)))
  })
}

/** The builds for a platform. Only the name tells, such as `@img/sharp-linuxmusl-x64`, since they are not installed. */
function buildsFor({ os, cpu, libc }: Platform, names: readonly string[]): string[] {
  const builds = names.filter((name) => {
    const words = name.replace(/musl/, '-musl-').replace('windows', 'win32').split(/[-_/]/)
    return words.includes(os) && (words.includes(cpu) || words.includes('universal'))
  })
  const forMusl = builds.filter((name) => name.includes('musl'))
  if (libc !== 'musl') return builds.filter((name) => !forMusl.includes(name))
  return forMusl.length > 0 ? forMusl : builds.filter((name) => !/gnu|glibc/.test(name))
}

function installAdvice(missing: ReadonlyMap<string, readonly string[]>, platform: Platform): string {
  if ([...missing.keys()].some((folder) => folder.includes(join('node_modules', '.pnpm', sep)))) {
    const fields = PLATFORM_FIELDS.filter((field) => platform[field] !== undefined)
    return `run: pnpm install ${fields.map((field) => `--${field}=current --${field}=${platform[field]}`).join(' ')}`
  }
  const builds = [...new Set([...missing.values()].flat())].map((build) =>
    /^[\w@/.:-]+$/.test(build) ? build : `"${build}"`,
  )
  return `run: npm install --no-save --force ${builds.join(' ')} (a plain npm install removes them again)`
}

/** The links through which pnpm lets any package find these, as a framework finds its view engine. */
function hoistedLinksOf(packages: Packages): Map<string, string> {
  const links = new Map<string, string>()
  for (const [folder, { name }] of packages) {
    const store = /^.*[\\/]node_modules[\\/]\.pnpm(?=[\\/])/.exec(folder)?.[0]
    if (store === undefined) continue
    for (const path of [join(store, 'node_modules', name), join(dirname(store), name)])
      if (statOf(path) !== undefined && realpathSync.native(path) === folder) links.set(path, folder)
  }
  return links
}

/**
 * The folders that a generator has written beside these packages, such as `node_modules/.prisma`.
 *
 * @param which `used` leaves out those to which none of these packages refers
 */
async function generatedFoldersOf(packages: Packages, which: 'all' | 'used'): Promise<Dependency[]> {
  const generated: Dependency[] = []
  for (const [modules, neighbours] of Map.groupBy(packages, ([folder]) => modulesFolderOf(folder))) {
    if (modules === undefined) continue
    for (const entry of readdirSync(modules, { withFileTypes: true })) {
      const { name } = entry
      if (!entry.isDirectory() || !name.startsWith('.') || NOT_GENERATED.test(name)) continue
      const folder = join(modules, name)
      if (which === 'all' || (await isHiddenFolderUsed(name, new Map(neighbours))))
        generated.push({ name, path: folder, folder })
    }
  }
  return generated
}

/** Whether a hidden folder is named after a package, or in a script at the top of one. */
async function isHiddenFolderUsed(hidden: string, packages: Packages): Promise<boolean> {
  if (packages.values().some(({ name }) => name.split(/[@/]/).includes(hidden.slice(1)))) return true
  for (const folder of packages.keys()) {
    const scripts = readdirSync(folder).filter((name) => /\.[cm]?js$/.test(name))
    for (const file of scripts.map((name) => join(folder, name)).filter(isFile)) {
      await pace()
      const content = readFileSync(file)
      if (["'", '"', '/'].some((before) => content.includes(before + hidden))) return true
    }
  }
  return false
}
