// Finds a missing or stale build before anything is sent.
import { globSync } from 'node:fs'
import { basename, isAbsolute, join, relative, resolve, sep } from 'node:path'
import { InvalidArgument } from '../../node/errors/errors.ts'
import { isFile, statOf } from '../../features/code/scan/resolver.ts'
import { joinSteps, type Step } from './expand-script.ts'
import { readText, scriptOf } from './project-files.ts'
import { isLiteral, type Word } from './split-script.ts'

const BUILD_FOLDERS = new Set(['dist', 'build', 'out', 'lib', '.next', '.output'])
const BUILD_COMMAND = /build|compile|\b(tsc|tsgo|tsup|tsdown|swc|babel|webpack|rollup)\b/
const SOURCES = '{src,app,pages,components}/**/*.{js,jsx,mjs,cjs,ts,tsx,mts,cts,vue,svelte}'
const NEXT_BUILD = join('.next', 'BUILD_ID')
const CODE_FILE = /\.[cm]?[jt]sx?$/
/** Node's flags whose value can look like the entry file. */
const PATH_FLAG =
  /^(-r|--(require|import|redirect-warnings|[\w-]*(loader|file|if-exists|dir|directory|path|config|read|write)))$/

/**
 * Returns notes about the files that the server starts from.
 * @throws InvalidArgument if they are missing, and no earlier step could make them.
 */
export function checkBuild(root: string, server: Step, earlier: readonly Step[]): string[] {
  const path = entryOf(server)
  if (path === undefined || BUILD_COMMAND.test(joinSteps(earlier))) return []
  const shown = relative(root, path)
  const [top = ''] = shown.split(sep)
  const build = scriptOf(root, 'build') ? "run 'npm run build'" : 'build the project'

  if (!exists(path)) {
    if (earlier.length > 0) return [`${shown} does not exist: unless the start makes it, ${build} first`]
    if (path.endsWith(NEXT_BUILD)) throw new InvalidArgument(`.next has no production build: ${build} first`)
    const isBuilt = BUILD_FOLDERS.has(top) && statOf(join(root, top)) !== undefined
    const cure = isBuilt
      ? `correct the path, or ${build} if ${top} is out of date`
      : `${build} first, or correct the path`
    throw new InvalidArgument(`the start runs ${shown}, which does not exist: ${cure}`)
  }
  if (!BUILD_FOLDERS.has(top)) return []
  // An incremental build rewrites only some files, and Next.js also writes to its folder while it runs.
  const output = newestOf(top === '.next' ? '.next/BUILD_ID' : `${top}/**/*.{js,mjs,cjs}`, root)
  const source = newestOf(SOURCES, root)
  if (output === undefined || source === undefined || source.changedAt <= output.changedAt) return []
  return [`${source.file} is newer than ${top}: to deploy that change, ${build} first`]
}

/** The absolute path in the project that a step needs. Undefined unless that is certain. */
export function entryOf({ folder, commands }: Step): string | undefined {
  const entry = folder === undefined ? undefined : namedEntryOf(commands[0]!, folder)
  return entry === undefined || isAbsolute(entry) ? undefined : resolve(folder!, entry)
}

function namedEntryOf([program, ...args]: readonly Word[], folder: string): string | undefined {
  const name = basename(program!.text)
  if (name === 'next') return usesDefaultNextBuild(args, folder) ? NEXT_BUILD : undefined
  let entry: Word | undefined
  if (name === 'node') entry = nodeEntryOf(args)
  if (name === 'fastify') entry = args.findLast(({ text }) => CODE_FILE.test(text) && !text.startsWith('-'))
  return entry !== undefined && isLiteral(entry) ? entry.text : undefined
}

function nodeEntryOf(args: readonly Word[]): Word | undefined {
  for (const [index, word] of args.entries()) {
    const previous = args[index - 1]?.text ?? ''
    if (/^(-[ep]+|--eval|--print)(=|$)/.test(word.text)) return undefined
    if (word.text.startsWith('-') || PATH_FLAG.test(previous)) continue
    const mayBeValue = /^-[^=]+$/.test(previous) && !CODE_FILE.test(word.text) && !word.text.includes('/')
    return mayBeValue ? undefined : word
  }
  return undefined
}

function usesDefaultNextBuild([verb, ...args]: readonly Word[], folder: string): boolean {
  const namesFolder = args.some(
    ({ text }, index) => !text.startsWith('-') && !/^-[^=]+$/.test(args[index - 1]?.text ?? ''),
  )
  const configs = globSync('next.config.*', { cwd: folder }).map((file) => readText(join(folder, file)))
  return verb?.text === 'start' && !namesFolder && !configs.some((config) => config.includes('distDir'))
}

/** Node adds an extension to its entry, and tsx also takes `.js` for `.ts`. */
function exists(path: string): boolean {
  const variants = [`${path}.js`, `${path}.ts`, `${path}.tsx`, path.replace(/js$/, 'ts')]
  return statOf(path) !== undefined || variants.some(isFile)
}

function newestOf(pattern: string, cwd: string): { file: string; changedAt: number } | undefined {
  return globSync(pattern, { cwd, exclude: (path) => basename(path) === 'node_modules' })
    .filter((file) => !/\.(test|spec|d)\.\w+$/.test(file))
    .map((file) => ({ file, changedAt: statOf(join(cwd, file))?.mtimeMs ?? 0 }))
    .toSorted((a, b) => b.changedAt - a.changedAt)[0]
}
