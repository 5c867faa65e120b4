// The field `greenroom` of a package.json.
import { readdirSync, realpathSync } from 'node:fs'
import { glob } from 'node:fs/promises'
import { basename, isAbsolute, join, sep } from 'node:path'
import { InvalidArgument } from '../../../node/errors/errors.ts'
import { pace } from './pace.ts'
import { Globs } from './globs.ts'
import {
  fieldOf,
  isInstalled,
  isRecord,
  statOf,
  stringsIn,
  type Dependency,
  type PackageJson,
  type Resolver,
} from './resolver.ts'

/** What a package.json adds to the files that imports reach. */
export interface Settings {
  /** The files that `include` matches, before links are followed. */
  readonly files: readonly string[]
  /** Those that it names without a wildcard. */
  readonly named: readonly string[]
  /** The packages that it names as `node_modules/<name>`. */
  readonly packages: readonly string[]
  readonly hostPackages: readonly string[]
  readonly exclusions: Globs
}

const PACKAGE_NAME = /^(@[\w~][\w.~-]*\/)?[\w~][\w.~-]*$/
const PACKAGE_PATTERN = /^node_modules\/((?:@[^/*]+\/)?[^/*]+)(\/|$)/

/** @throws InvalidArgument for a field of another form */
export async function readSettings(folder: string, json: PackageJson, warn: (text: string) => void): Promise<Settings> {
  const bad = (why: string): Error => new InvalidArgument(`in ${join(folder, 'package.json')}, greenroom${why}`)
  const { greenroom = {} } = json
  if (!isRecord(greenroom)) throw bad(' must be an object, such as { "include": ["data/**"] }')
  const unknown = Object.keys(greenroom).find((key) => key !== 'include' && key !== 'hostPackages')
  if (unknown !== undefined) throw bad(`.${unknown} is unknown: the fields are include and hostPackages`)
  const list = (key: string): string[] => {
    const values: unknown[] = [greenroom[key] ?? []].flat()
    if (!values.every((value) => typeof value === 'string')) throw bad(`.${key} must be a list of strings`)
    return values.map((value) => value.trim()).filter((value) => value !== '')
  }
  const hostPackages = list('hostPackages')
  const notName = hostPackages.find((name) => !PACKAGE_NAME.test(name))
  if (notName !== undefined) throw bad(`.hostPackages has '${notName}': give only a package's name, such as 'canvas'`)

  const [files, named, packages] = [new Set<string>(), [] as string[], [] as string[]]
  for (const written of list('include')) {
    const isRemoval = written.startsWith('!')
    const pattern = written.replaceAll('\\', '/').replace(/^!?(\.\/)*/, '')
    if (isAbsolute(pattern) || /^[a-z]:/i.test(pattern))
      throw bad(`.include has '${written}': give a path relative to that file's folder`)
    const name = PACKAGE_PATTERN.exec(pattern)?.[1]
    if (name !== undefined && !isRemoval) {
      packages.push(name)
      continue
    }
    if (isRemoval && files.size === 0) continue
    const matches = await filesOf(folder, pattern)
    for (const file of matches) files[isRemoval ? 'delete' : 'add'](file)
    if (isRemoval) continue
    if (matches[0] === join(folder, pattern)) named.push(matches[0])
    if (matches.length === 0) warn(bad(`.include has '${written}', which matches no file`).message)
  }
  return { files: [...files].toSorted(), named, packages, hostPackages, exclusions: exclusionsOf(json) }
}

/** What the `!` patterns of some package.json files take out. A package's file is `node_modules/<name>/<path>`. */
export function exclusionsOf(...all: PackageJson[]): Globs {
  const written = all.flatMap((json) => stringsIn(fieldOf(json, 'greenroom').include))
  return new Globs(written.map((pattern) => pattern.trim().replaceAll('\\', '/')))
}

/** The packages that the settings name. @throws InvalidArgument if one is not installed */
export function namedPackagesOf(
  folder: string,
  { packages, hostPackages }: Settings,
  resolver: Resolver,
): Dependency[] {
  const file = join(folder, 'package.json')
  const names = [...packages, ...hostPackages].filter((name) => name !== 'greenroom')
  return names.map((name) => {
    const dependency = resolver.lookUp(name, folder)
    if (dependency === undefined)
      throw new InvalidArgument(`${file} names '${name}' in its field greenroom: install it`)
    if (!isInstalled(dependency.folder) && hostPackages.includes(name))
      throw new InvalidArgument(
        `'${name}' is linked to your own files: remove it from greenroom.hostPackages in ${file}`,
      )
    return dependency
  })
}

/** The files that a pattern matches. A folder stands for its content. Wildcards skip hidden names and `node_modules`. */
async function filesOf(folder: string, pattern: string): Promise<string[]> {
  const [files, seen] = [[] as string[], new Set<string>()]
  /** @param above the real folders that are being listed, so that a cycle of links ends */
  const add = async (path: string, above: readonly string[]): Promise<void> => {
    await pace()
    const stat = seen.has(path) ? undefined : statOf(path)
    seen.add(path)
    if (stat?.isFile() === true) files.push(path)
    if (stat?.isDirectory() !== true) return
    const real = realpathSync.native(path)
    if (above.includes(real)) return
    for (const name of readdirSync(path))
      if (!name.startsWith('.') && name !== 'node_modules') await add(join(path, name), [...above, real])
  }
  // Most patterns need no glob, which is slow to load. A name such as `[id].ts` is a path too, if it exists.
  const path = join(folder, pattern.replace(/(^|\/)\*\*(\/\*)?$/, ''))
  if (statOf(path) !== undefined) await add(path, [])
  else
    for await (const match of glob(pattern, { cwd: folder, exclude: (name) => basename(name) === 'node_modules' }))
      if (!match.split(sep).includes('node_modules')) await add(join(folder, match), [])
  return files
}
