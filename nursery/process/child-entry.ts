import { createHash } from 'node:crypto'
import {
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  utimesSync,
} from 'node:fs'
import { dirname, extname, join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { GreenroomError } from '../../node/errors/errors.ts'
import { areaLog } from '../../node/actor/log.ts'
import { readEnv } from '../../node/input/environment.ts'

/** Maximum cached bundles. Old ones are kept because running programs may still start children from them. */
export const MAX_BUNDLES = 8

/**
 * Names the folder of a checkout's current bundle. The test runner sets it, to spare each program the fingerprint of
 * the sources. An installed package never reads it.
 */
export const BUNDLE_VARIABLE = 'GREENROOM_CHECKOUT_BUNDLE'

/** The exports of scripts/boot-bundle.ts. The published package ships the bundle instead of the script. */
interface Bundler {
  writeBootBundle(from: string, extension: '.ts', to: string): Promise<void>
}

/** Exports of startup/bundle/loader.ts, which is only in the bundle. */
interface Loader {
  patchedModule(): string | undefined
  forgetCompiledModules(): void
}

/** The `import.meta` of code that runs from the bundle's library script. The bundle's loader adds to it. */
export interface BundleMeta extends ImportMeta {
  bundle?: {
    /** Why Node loads the dependencies' modules one by one, if it does. */
    readonly whyNotLinked: string | undefined
    /** The folder of the separate modules, after which stacks name the library's code. */
    readonly sources: string
    /** Variables for the loader of a child. */
    readonly childEnv: NodeJS.ProcessEnv
    /** Adds the functions that this process has compiled to the cache. */
    saveCompiled(): void
  }
}

/** Undefined if this process runs the library's separate modules. */
export const { bundle: runningBundle }: BundleMeta = import.meta

let entry: string | undefined
let checkoutEnv: NodeJS.ProcessEnv | undefined

/** Variables that spare a child the comparison of its packages with the install. */
export function childEnv(): NodeJS.ProcessEnv | undefined {
  return runningBundle?.childEnv ?? checkoutEnv
}

/**
 * Returns the file that a child runs. Call {@link prepareChildEntry} first, to use the bundle: it loads about five
 * times faster than the separate modules.
 *
 * @throws GreenroomError `NO_CHILD_ENTRY` if an application's bundler has inlined greenroom
 */
export function childEntry(): string {
  if (entry !== undefined) return entry
  const file = fileURLToPath(new URL(`../../startup/child/child${extname(import.meta.url)}`, import.meta.url))
  if (existsSync(file)) return file
  throw new GreenroomError(
    'NO_CHILD_ENTRY',
    `actors boot from ${file}, which is missing: mark greenroom as 'external' in your bundler`,
  )
}

/** Records this process's entry file, so that its children use the same one. */
export function useChildEntry(file: string): void {
  entry = file
}

/**
 * Finds the bundle that children boot from. The package ships one; a source checkout builds it when files change.
 * Without a bundle, children load separate modules. In a checkout, `GREENROOM_BOOT=modules` forces that, for debugging.
 */
export async function prepareChildEntry(): Promise<void> {
  entry ??= await findBootFile()
}

/** The file `boot.mjs` of the bundle, if there is one and it has the installed code. */
export async function findBootFile(): Promise<string | undefined> {
  const isInstalledModule = runningBundle === undefined && extname(import.meta.url) === '.js'
  if (isInstalledModule && (await bundleLoader())?.patchedModule() !== undefined) return undefined
  return await locateBootFile()
}

/** The loader of the bundle, if there is one. */
export async function bundleLoader(): Promise<Loader | undefined> {
  const boot = await locateBootFile()
  if (boot === undefined) return undefined
  return (await import(pathToFileURL(join(dirname(boot), 'loader.mjs')).href)) as Loader
}

async function locateBootFile(): Promise<string | undefined> {
  if (extname(import.meta.url) === '.ts')
    return readEnv('GREENROOM_BOOT')?.toLowerCase() === 'modules'
      ? undefined
      : await bundleOf(fileURLToPath(new URL('../..', import.meta.url)))
  // Not a literal URL, which a user's bundler would try to resolve.
  const file = join(fileURLToPath(import.meta.url), runningBundle === undefined ? '../../../boot' : '..', 'boot.mjs')
  return existsSync(file) ? file : undefined
}

async function bundleOf(library: string): Promise<string | undefined> {
  try {
    const cache = join(library, 'node_modules', '.cache', 'greenroom-bundles')
    const folder = givenBundle(cache) ?? join(cache, fingerprint(library))
    const file = join(folder, 'boot.mjs')
    if (!existsSync(file)) await makeBundle(library, cache, folder)
    else utimesSync(folder, new Date(), new Date())
    // The fingerprint covers the lockfile. The script's first line is a comment with its header.
    const [header] = readFileSync(join(folder, 'packages.js'), 'latin1').split('\n', 1)
    checkoutEnv = { GREENROOM_CHECKED_PACKAGES: (JSON.parse(header!.slice(2)) as { hash: string }).hash }
    return file
  } catch (error) {
    areaLog('nursery').debug('no bundle to boot from', error)
    return undefined
  }
}

/** The folder that {@link BUNDLE_VARIABLE} names, if it is in this checkout's cache. Other checkouts inherit it too. */
function givenBundle(cache: string): string | undefined {
  const folder = process.env[BUNDLE_VARIABLE]
  return folder !== undefined && dirname(folder) === cache && existsSync(folder) ? folder : undefined
}

/** Builds in a temporary folder and renames it, because programs may build concurrently or be killed midway. */
async function makeBundle(library: string, cache: string, folder: string): Promise<void> {
  mkdirSync(cache, { recursive: true })
  const aside = mkdtempSync(join(cache, 'making-'))
  try {
    const script = new URL('../../scripts/boot-bundle.ts', import.meta.url).href
    const bundler = (await import(script)) as Bundler
    await bundler.writeBootBundle(library, '.ts', aside)
    renameSync(aside, folder)
  } catch (error) {
    if (!existsSync(folder)) throw error
  } finally {
    rmSync(aside, { recursive: true, force: true })
    removeOldest(cache)
  }
}

function removeOldest(cache: string): void {
  const bundles = readdirSync(cache)
    .map((name) => join(cache, name))
    .map((path) => ({ path, at: statSync(path).mtimeMs }))
    .toSorted((a, b) => b.at - a.at)
  for (const { path } of bundles.slice(MAX_BUNDLES)) rmSync(path, { recursive: true, force: true })
}

/** A cache key for the bundle, from the modification time and size of the sources and the lockfile. */
function fingerprint(library: string): string {
  const hash = createHash('sha256')
  hash.update(`${library}\n${process.version}\n`)
  const sources = globSync(
    [
      '*.ts',
      'package-lock.json',
      'scripts/boot-bundle.ts',
      'scripts/bundle/*.ts',
      '{node,rpc,discovery,telemetry,nursery,features,patterns,durable,deploy,startup,testing,cli}/**/*.ts',
    ],
    { cwd: library },
  )
  for (const file of sources.toSorted()) {
    const { mtimeMs, size } = statSync(join(library, file))
    hash.update(`${file} ${mtimeMs} ${size}\n`)
  }
  return hash.digest('hex').slice(0, 32)
}
