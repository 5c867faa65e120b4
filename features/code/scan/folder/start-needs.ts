// Reads from the words of the start's commands which files and packages they run.
import { realpathSync } from 'node:fs'
import { basename, isAbsolute, join, relative, resolve, sep } from 'node:path'
import { commandsOf } from '../commands.ts'
import { isCode } from '../find-imports.ts'
import {
  ancestorsOf,
  isFile,
  isInstalled,
  listedIn,
  packageAt,
  packageNameOf,
  statOf,
  type Dependency,
  type Resolver,
} from '../resolver.ts'
import { hasBuildName, SERVED_FOLDERS } from './build-output.ts'

const PRELOAD_FLAGS = new Set(['-r', '--require', '--import', '--loader', '--experimental-loader'])
const INTERPRETERS = new Set(['node', 'sh', 'bash'])
/** Programs that neither run nor read what their arguments name. */
const INERT_PROGRAMS = new Set(['echo', 'printf', 'mkdir', 'rm', 'touch'])

/** A package that the start runs or preloads. */
export interface Tool extends Dependency {
  /** The words after it. */
  readonly args: readonly string[]
}

/** Paths are real. */
export interface StartNeeds {
  /** The folders in which commands run. */
  readonly folders: string[]
  /** Scripts, and folders of build output. */
  readonly paths: string[]
  /** The own files that are preloaded, or that configure a tool. They may import development packages. */
  readonly setupFiles: string[]
  readonly tools: Tool[]
}

/** The words of each simple command in a script. */
type Script = readonly (readonly string[])[]

/** @param scripts each begins in the root */
export function startNeedsOf(root: string, scripts: readonly Script[], resolver: Resolver): StartNeeds {
  const needs: StartNeeds = { folders: [root], paths: [], setupFiles: [], tools: [] }
  for (const script of scripts) readScript(script, root, resolver, needs)
  return needs
}

function readScript(commands: Script, root: string, resolver: Resolver, needs: StartNeeds): void {
  let cwd = root
  for (const command of commands) {
    const [program = '', first = ''] = command
    if (program === 'cd') {
      const entered = isAbsolute(first) ? [] : existing([resolve(cwd, first)])
      needs.folders.push(...entered)
      cwd = entered[0] ?? cwd
    } else if (!INERT_PROGRAMS.has(program)) {
      // A word may hold others, as in `--import=tsx`, `NODE_OPTIONS='-r x'` and `concurrently 'tsc -w'`.
      const words = command.flatMap((word) => (isFile(resolve(cwd, word)) ? [word] : word.split(/[\s='"]+/)))
      readWords(words, cwd, resolver, needs)
    }
  }
}

function readWords(words: readonly string[], cwd: string, resolver: Resolver, needs: StartNeeds): void {
  for (const [at, word] of words.entries()) {
    // An absolute path names a file of the host.
    if (word === '' || word.startsWith('-') || isAbsolute(word)) continue
    const previous = words[at - 1]
    const isPreloaded = PRELOAD_FLAGS.has(previous ?? '')
    // Any program but Node may run its arguments, as `npx` and `dotenv --` do.
    const mayBeCommand = !words.slice(0, at + 1).includes('node')
    const tool =
      packageByPath(word, cwd, resolver) ??
      (isPreloaded && !word.startsWith('.') ? resolver.lookUp(packageNameOf(word), cwd) : undefined) ??
      (mayBeCommand ? providerOf(word, cwd, resolver) : undefined)
    if (tool !== undefined) {
      const served = SERVED_FOLDERS.get(tool.name)
      needs.tools.push({ ...tool, args: words.slice(at + 1) })
      needs.setupFiles.push(...configFilesOf(tool.name, cwd))
      if (served !== undefined) needs.paths.push(...existing([join(cwd, served)]))
      continue
    }
    const isProgram = previous === undefined ? word.includes('/') : INTERPRETERS.has(previous)
    const paths = pathsNamedBy(word, cwd, isProgram, resolver)
    needs.paths.push(...paths)
    if (isPreloaded || previous === '--config') needs.setupFiles.push(...paths)
  }
}

/** Only code and build output count, since an argument may as well name a local database. */
function pathsNamedBy(word: string, cwd: string, isProgram: boolean, resolver: Resolver): string[] {
  const path = resolve(cwd, word)
  const script = resolver.scriptAt(path)
  if (script !== undefined && (isCode(script) || isProgram)) return existing([script])
  const top = join(cwd, relative(cwd, path).split(sep)[0]!)
  if (top !== cwd && hasBuildName(top)) return existing([top])
  return isFile(join(path, 'index.html')) ? existing([path]) : []
}

/** The package of a word such as `node_modules/.bin/tsx` or `./node_modules/tsx/dist/cli.mjs`. */
function packageByPath(word: string, cwd: string, resolver: Resolver): Dependency | undefined {
  const inside = /(?:^|\/)node_modules\/(.+)/.exec(word)?.[1]
  if (inside === undefined) return undefined
  if (inside.startsWith('.bin/')) return providerOf(basename(inside), cwd, resolver)
  return inside.startsWith('.') ? undefined : resolver.lookUp(packageNameOf(inside), cwd)
}

/** The package that has a command: a listed one, or else one that npm has hoisted. */
function providerOf(command: string, cwd: string, resolver: Resolver): Dependency | undefined {
  if (command.includes('/')) return undefined
  for (const folder of ancestorsOf(cwd)) {
    const json = resolver.packageIn(folder) ?? {}
    for (const name of listedIn(json, 'dependencies', 'devDependencies', 'optionalDependencies')) {
      const listed = resolver.lookUp(name, folder)
      if (listed !== undefined && commandsOf(listed.folder, resolver).has(command)) return listed
    }
    const link = join(folder, 'node_modules', '.bin', command)
    const file = isFile(link) ? realpathSync.native(link) : link
    if (isInstalled(file) && packageAt(file).name !== '.bin' && isFile(link)) return packageAt(file)
  }
  return undefined
}

/** Such as `prisma.config.ts` for prisma, `drizzle.config.ts` for drizzle-kit, and `knexfile.js`. */
export function configFilesOf(tool: string, cwd: string): string[] {
  const [stem] = tool.replace('@', '').split(/[-/]/)
  const extensions = ['js', 'mjs', 'cjs', 'ts', 'mts', 'cts']
  const names = extensions.flatMap((extension) => [`${stem}.config.${extension}`, `${stem}file.${extension}`])
  return existing(names.map((name) => join(cwd, name)))
}

function existing(paths: readonly string[]): string[] {
  return paths.filter((path) => statOf(path) !== undefined).map((path) => realpathSync.native(path))
}
