// The package as users get it: built, packed and installed outside the checkout.
import { execFile } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, globSync, readFileSync, statSync } from 'node:fs'
import { cp, mkdir, mkdtemp, readdir, realpath, rename, rm, stat, symlink, utimes, writeFile } from 'node:fs/promises'
import { tmpdir, userInfo } from 'node:os'
import { basename, delimiter, dirname, join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { lockForProcess, type ProcessLock } from '../../node/files/process-lock.ts'
import { deadline } from './headroom.ts'

export const checkout = fileURLToPath(new URL('../..', import.meta.url))

/** Timeout in milliseconds for a test or hook that builds or installs, scaled to this machine. */
export const INSTALL_MS = deadline(5 * 60_000)
/** Cached folders that were not used for this many milliseconds are removed. */
const CACHE_MS = 24 * 60 * 60_000
const LOCK_POLL_MS = 200

const cache = join(tmpdir(), `greenroom-test-cache-${userInfo().uid}`)
/** What npm chooses the package's files from, besides the build. */
const PAPERS = ['package.json', 'LICENSE', '*.{md,txt}', 'bench/*', '{docs,examples}/**/{*,.*}']
const SOURCES = [
  '*.{ts,json}',
  '{node,rpc,discovery,telemetry,nursery,features,patterns,durable,deploy,startup,testing,cli,web,scripts}/**/*.*',
]

/** The environment of a fresh shell. The variables that npm sets for scripts would point another npm at the checkout. */
export function shellEnvironment(): NodeJS.ProcessEnv {
  const own =
    /^(npm_(package_|lifecycle_|command|execpath|node_execpath|config_(local_prefix|loglevel))|INIT_CWD|VITEST|NODE_ENV)/
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !own.test(name)))
  const path = (env['PATH'] ?? '').split(delimiter).filter((folder) => !folder.startsWith(checkout))
  return { ...env, PATH: [dirname(process.execPath), ...path].join(delimiter) }
}

/** Runs a command and returns its stdout. If it fails, the error's message holds all of its output. */
export async function execute(
  command: string,
  args: readonly string[],
  cwd: string,
  { timeout = INSTALL_MS, env = {} }: { timeout?: number; env?: NodeJS.ProcessEnv } = {},
): Promise<string> {
  try {
    // oxlint-disable-next-line greenroom/scaled-timeouts -- the caller has scaled it
    const options = { cwd, timeout, killSignal: 'SIGKILL' as const, env: { ...shellEnvironment(), ...env } }
    return (await promisify(execFile)(command, args, options)).stdout
  } catch (error) {
    const { stdout, stderr, killed } = error as { stdout?: string; stderr?: string; killed?: boolean }
    const outcome = killed === true ? `failed: it was killed after ${timeout} ms` : 'failed'
    throw new Error(`${command} ${args.join(' ')} ${outcome}\n${stdout ?? ''}\n${stderr ?? ''}`, { cause: error })
  }
}

export async function npm(args: readonly string[], cwd: string): Promise<string> {
  const quiet = [...args, '--no-audit', '--no-fund', '--loglevel=error']
  try {
    return await execute('npm', [...quiet, '--prefer-offline'], cwd)
  } catch (error) {
    // The cached list of a package's versions may be older than our lockfile.
    if (!String(error).includes('ETARGET')) throw error
    return await execute('npm', [...quiet, '--prefer-online'], cwd)
  }
}

/** A folder that is filled once for each key and shared by test files and runs. Callers must not change it. */
export async function cachedFolder(key: string, fill: (folder: string) => Promise<void>): Promise<string> {
  await mkdir(cache, { recursive: true, mode: 0o700 })
  if ((await stat(cache)).uid !== userInfo().uid) throw new Error(`${cache} belongs to another user: set TMPDIR`)
  const folder = join(await realpath(cache), createHash('sha256').update(key).digest('hex').slice(0, 16))
  if (!existsSync(folder)) await fillOnce(folder, fill)
  await utimes(folder, new Date(), new Date())
  return folder
}

/** Files that run side by side often need the same folder. One fills it, and the others wait. */
async function fillOnce(folder: string, fill: (folder: string) => Promise<void>): Promise<void> {
  await removeUnused()
  const lock = await waitForLock(`${folder}.lock`)
  const draft = await mkdtemp(`${folder}-`)
  try {
    if (existsSync(folder)) return
    await fill(draft)
    await rename(draft, folder)
  } finally {
    await rm(draft, { recursive: true, force: true })
    await lock.release()
  }
}

async function waitForLock(path: string): Promise<ProcessLock> {
  const until = performance.now() + 2 * INSTALL_MS
  for (;;) {
    const lock = await lockForProcess(path)
    if (typeof lock !== 'number') return lock
    if (performance.now() > until) throw new Error(`process ${lock} has held ${path} for too long: end it`)
    await delay(LOCK_POLL_MS)
  }
}

async function removeUnused(): Promise<void> {
  for (const name of await readdir(cache)) {
    const used = await stat(join(cache, name)).catch(() => undefined)
    if (used !== undefined && Date.now() - used.mtimeMs > CACHE_MS)
      await rm(join(cache, name), { recursive: true, force: true })
  }
}

/** The tarball of the current sources. It is built apart from dist/, which may be stale or in use. */
export async function packedTarball(): Promise<string> {
  const papers = filesMatching(PAPERS)
  const key = [...papers, ...filesMatching(SOURCES)].map(
    (file) => `${file}\n${readFileSync(join(checkout, file), 'latin1')}`,
  )
  const folder = await cachedFolder(key.join('\n'), async (draft) => {
    const stage = join(draft, 'stage')
    await mkdir(stage)
    await symlink(join(checkout, 'node_modules'), join(stage, 'node_modules'))
    for (const paper of papers) await cp(join(checkout, paper), join(stage, paper))
    await execute(process.execPath, ['scripts/build.ts', join(stage, 'dist')], checkout)
    // A test checks that this stays out of the package.
    await writeFile(join(stage, 'notes.txt'), 'not for users')
    // npm 10 runs `prepare` despite --ignore-scripts.
    await npm(['pkg', 'delete', 'scripts.prepare'], stage)
    const name = await npm(['pack', '--ignore-scripts'], stage)
    await rename(join(stage, name.trim()), join(draft, 'greenroom.tgz'))
    await rm(stage, { recursive: true })
  })
  return join(folder, 'greenroom.tgz')
}

function filesMatching(patterns: readonly string[]): string[] {
  const paths = globSync(patterns, { cwd: checkout, exclude: (path) => basename(path) === 'node_modules' })
  return paths.filter((path) => statSync(join(checkout, path)).isFile()).toSorted()
}

interface ProjectOptions {
  /** The fields of its package.json. */
  readonly manifest: { readonly name?: string; readonly [field: string]: unknown }
  readonly packages: readonly string[]
  /** Makes greenroom a development dependency. */
  readonly saveDev: boolean
}

/**
 * Makes a temporary project with greenroom and `packages` installed, and returns its folder. The caller removes it.
 * Dependencies have the versions of our lockfile, so a new release of one does not change what is tested.
 */
export async function newProject({
  manifest: { name, ...manifest } = { type: 'module' },
  packages = [],
  saveDev = false,
}: Partial<ProjectOptions> = {}): Promise<string> {
  const tarball = await packedTarball()
  const options = { manifest, packages, saveDev }
  // An install takes twenty times as long as a copy.
  const installed = await cachedFolder(JSON.stringify([tarball, options]), async (folder) => {
    await rename(await installProject(tarball, options), join(folder, 'project'))
  })
  const project = await newProjectFolder()
  await execute('cp', ['-a', `${join(installed, 'project')}/.`, project], project)
  const file = join(project, 'package.json')
  await writeFile(file, JSON.stringify({ name, ...(JSON.parse(readFileSync(file, 'utf8')) as object) }))
  return project
}

/** npm notes the tarball's relative path, so all projects are made at the same depth. */
async function newProjectFolder(): Promise<string> {
  return await realpath(await mkdtemp(join(tmpdir(), 'greenroom-project-')))
}

async function installProject(tarball: string, { manifest, packages, saveDev }: ProjectOptions): Promise<string> {
  const project = await newProjectFolder()
  const lock = JSON.parse(readFileSync(join(checkout, 'package-lock.json'), 'utf8')) as {
    packages: Record<string, { dev?: boolean }>
  }
  const locked = Object.entries(lock.packages).filter(([path, { dev }]) => path !== '' && dev !== true)
  const asDev = saveDev ? { devDependencies: { greenroom: `file:${tarball}` } } : {}
  await writeFile(join(project, 'package.json'), JSON.stringify({ private: true, ...asDev, ...manifest }))
  await writeFile(
    join(project, 'package-lock.json'),
    JSON.stringify({ lockfileVersion: 3, packages: { '': {}, ...Object.fromEntries(locked) } }),
  )
  await npm(['install', ...(saveDev ? [] : [tarball]), ...packages], project)
  return project
}

/**
 * Installs tools such as `node@26.0.0`, also those for another system, and returns the cached folder that holds their
 * node_modules.
 */
export async function installTools(...specs: string[]): Promise<string> {
  return await cachedFolder(specs.join(' '), async (folder) => {
    const allowScripts = Object.fromEntries(specs.map((spec) => [spec.slice(0, spec.lastIndexOf('@')), true]))
    await writeFile(join(folder, 'package.json'), JSON.stringify({ private: true, allowScripts }))
    await npm(['install', '--force', ...specs], folder)
  })
}

/** The executable of this exact Node version. */
export async function nodeBinary(version: string): Promise<string> {
  if (version === process.versions.node) return process.execPath
  return join(await installTools(`node@${version}`), 'node_modules', 'node', 'bin', 'node')
}
