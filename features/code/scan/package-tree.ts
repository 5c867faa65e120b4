import { join, sep } from 'node:path'
import { GreenroomError, InvalidArgument } from '../../../node/errors/errors.ts'
import type { HostPackage, Platform } from '../format/manifest.ts'
import { ownPlatform, showPlatform } from '../format/platform.ts'
import type { OwnTree } from './own-tree.ts'
import { pace } from './pace.ts'
import { isInstalled, isRecord, type Dependency, type PackageJson, type Resolver } from './resolver.ts'

/** The installed packages that some own files need on one platform. Paths are absolute. */
export interface PackageTree {
  /** By real folder. */
  readonly packages: ReadonlyMap<string, { readonly name: string; readonly version: string }>
  /** The packages that own files import, and those that other packages do. */
  readonly direct: Placed
  readonly indirect: Placed
  /** Whether some package runs only on some platforms. */
  readonly isBound: boolean
}

/** What lookups in `node_modules` must find, by path. */
interface Placed {
  readonly folders: Map<string, string>
  readonly fromHost: Map<string, HostPackage>
}

const PLATFORM_FIELDS = ['os', 'cpu', 'libc'] as const

/** @throws GreenroomError `WRONG_PLATFORM` if a package's build for that platform is not installed here */
export async function packageTreeOf(
  own: OwnTree,
  platform: Platform,
  resolver: Resolver,
  warn: (message: string) => void,
): Promise<PackageTree> {
  const packages = new Map<string, { name: string; version: string }>()
  const direct: Placed = { folders: new Map(), fromHost: new Map() }
  const indirect: Placed = { folders: new Map(), fromHost: new Map() }
  const missing = new Map<string, string[]>()
  const jsonOf = (folder: string): PackageJson => resolver.packageIn(folder) ?? {}
  const add = ({ name, path, folder }: Dependency, placed: Placed): void => {
    const json = jsonOf(folder)
    const version = typeof json.version === 'string' ? json.version : ''
    if (json.name === 'greenroom')
      throw new InvalidArgument(`${path} cannot be shipped: hosts use their own greenroom, so import it by that name`)
    if (own.hostPackages.has(name)) return void placed.fromHost.set(path, { path, name, version })
    if (!runsOn(json, platform)) throw wrongPlatform(`the package '${name}' does not run`, platform, fromHost(name))
    placed.folders.set(path, folder)
    packages.set(folder, { name, version })
  }
  for (const dependency of own.dependencies) add(dependency, direct)
  for (const [folder, { name: dependent }] of packages) {
    await pace()
    const json = jsonOf(folder)
    const [absent, foreign] = [[] as string[], [] as string[]]
    for (const [name, isOptional] of dependenciesOf(json)) {
      const dependency = resolver.lookUp(name, folder)
      if (dependency === undefined) absent.push(name)
      else if (isOptional && !runsOn(jsonOf(dependency.folder), platform)) foreign.push(name)
      else if (isInstalled(dependency.folder) || own.hostPackages.has(name)) add(dependency, indirect)
      else {
        const why = `the installed package '${dependent}' depends on '${name}', which is linked to ${dependency.folder}`
        const cure = `install a packed copy of '${name}', or ${fromHost(dependent)}`
        if (!isOptional) throw new InvalidArgument(`${why}. Shipped packages cannot import your own files: ${cure}`)
        warn(`${why}. On a host it will not find it: ${cure}`)
      }
    }
    if (isOwnPlatform(platform) || foreign.length === 0) continue
    const ranges = fieldOf(json, 'optionalDependencies')
    const builds = buildsFor(platform, Object.keys(ranges))
    const needed = builds.filter((name) => absent.includes(name))
    if (needed.length > 0)
      missing.set(
        folder,
        needed.map((name) => `${name}@${String(ranges[name])}`),
      )
    // An extra for one system, such as fsevents, is not a build.
    if (builds.length === 0 && buildsFor(ownPlatform(), foreign).length > 0)
      throw wrongPlatform(`the package '${dependent}' has no build that runs`, platform, fromHost(dependent))
  }
  if (missing.size > 0) {
    const names = [...new Set([...missing.keys()].map((folder) => `'${packages.get(folder)!.name}'`))].join(', ')
    throw wrongPlatform(`the installed builds of ${names} do not run`, platform, installAdvice(missing, platform))
  }
  const isBound = [...packages.keys()].some((folder) => PLATFORM_FIELDS.some((field) => field in jsonOf(folder)))
  return { packages, direct, indirect, isBound }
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
function dependenciesOf(json: PackageJson): Map<string, boolean> {
  const meta = fieldOf(json, 'peerDependenciesMeta')
  const bundled = [json.bundleDependencies, json.bundledDependencies].flat().filter((name) => typeof name === 'string')
  const all = new Map<string, boolean>()
  for (const name of Object.keys({ ...meta, ...fieldOf(json, 'peerDependencies') }))
    all.set(name, fieldOf(meta, name).optional === true)
  for (const name of [...bundled, ...Object.keys(fieldOf(json, 'dependencies'))]) all.set(name, false)
  for (const name of Object.keys(fieldOf(json, 'optionalDependencies'))) all.set(name, true)
  all.delete('greenroom')
  return all
}

function fieldOf(json: PackageJson, name: string): PackageJson {
  const field = json[name]
  return isRecord(field) ? field : {}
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
