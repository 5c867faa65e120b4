// The commands in `node_modules/.bin`. They are derived from each package.json, because pnpm's are scripts that hold
// paths of this machine.
import { realpathSync } from 'node:fs'
import { basename, join } from 'node:path'
import { isFile, isRecord, modulesFolderOf, type Resolver } from './resolver.ts'

const COMMAND_NAME = /^\w[\w.+-]*$/

/** The real file of each command of the package in a folder, by name. */
export function commandsOf(folder: string, resolver: Resolver): Map<string, string> {
  const { name, bin } = resolver.packageIn(folder) ?? {}
  const declared = isRecord(bin) ? bin : { [typeof name === 'string' ? name : folder]: bin }
  const commands = new Map<string, string>()
  for (const [command, file] of Object.entries(declared)) {
    if (typeof file !== 'string' || !COMMAND_NAME.test(basename(command))) continue
    const path = join(folder, file)
    if (isFile(path)) commands.set(basename(command), realpathSync.native(path))
  }
  return commands
}

/** A link in a `.bin` folder. */
export interface CommandLink {
  readonly path: string
  readonly target: string
  /** Where its package is found. */
  readonly packagePath: string
}

/** @param placed the real folder at each path. Of two packages with one command, the installed link or the first wins. */
export function commandLinksOf(placed: ReadonlyMap<string, string>, resolver: Resolver): CommandLink[] {
  const links = new Map<string, CommandLink>()
  for (const [packagePath, folder] of placed) {
    const modules = modulesFolderOf(packagePath)
    if (modules === undefined || placed.has(join(modules, '.bin'))) continue
    for (const [name, target] of commandsOf(folder, resolver)) {
      const path = join(modules, '.bin', name)
      // A manifest cannot hold two names that differ only by case.
      const key = path.toLowerCase()
      if (!links.has(key) || (isFile(path) && realpathSync.native(path) === target))
        links.set(key, { path, target, packagePath })
    }
  }
  return [...links.values()]
}
