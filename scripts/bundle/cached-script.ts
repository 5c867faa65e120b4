// Prepended to the boot bundle's module that runs the library script.

// An import would evaluate every export, which makes `node:fs` load its streams and promises.
const { accessSync, constants, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } =
  process.getBuiltinModule('node:fs')
const { getCompileCacheDir } = process.getBuiltinModule('node:module')
const { pathToFileURL } = process.getBuiltinModule('node:url')
const { Script } = process.getBuiltinModule('node:vm')

/** How many processes extend the cache in turn. Each adds the functions that it compiled. */
const GENERATIONS = 3
/** The first process writes an early cache after this delay, for processes that start before it exits. */
const WRITE_AFTER_MS = 2_000
/** Tells worker threads that V8's flags were changed, so any cache that they read or write would be rejected. */
const CHANGED_FLAGS = 'greenroom: changed flags'

/**
 * Evaluates a script, reusing the code that earlier processes compiled.
 *
 * @param file the script's name, in this folder
 * @param hash a hash of the source, because V8 checks only its length
 */
export function runCached(file: string, hash: string): unknown {
  const url = new URL(`./${file}`, import.meta.url)
  const text = readFileSync(url, 'latin1')
  const directory = getCompileCacheDir()
  if (directory === undefined) return new Script(text, { filename: url.href }).runInThisContext()
  const folder = pathToFileURL(`${directory}/`)
  const role = roleOf(process.argv[1] ?? '')
  const cache = new URL(`${file}-${role}-${hash}`, folder)
  const kept = read(cache)
  const script = new Script(text, {
    filename: url.href,
    cachedData: kept?.subarray(0, -1),
  })
  const isRefused = script.cachedDataRejected === true
  const isNew = kept === undefined || isRefused
  const generation = isNew ? 0 : kept.at(-1)!
  if (generation < GENERATIONS) {
    const { getEnvironmentData, isMainThread, setEnvironmentData } = process.getBuiltinModule('node:worker_threads')
    if (!isMainThread && getEnvironmentData(CHANGED_FLAGS) === true) return script.runInThisContext()
    if (isRefused) remove(cache)
    // A root keeps its flags, because it may run thread actors and seldom exits by itself.
    const changesFlags = role === 'child' && isMainThread
    const keepBytecode = (keep: boolean): void => {
      if (changesFlags) process.getBuiltinModule('node:v8').setFlagsFromString(`--${keep ? 'no-' : ''}flush-bytecode`)
    }
    if (changesFlags) setEnvironmentData(CHANGED_FLAGS, true)
    // Otherwise V8 would flush the start-up bytecode before the cache is written.
    keepBytecode(true)
    const write = (next: number): void => {
      if ((read(cache)?.at(-1) ?? 0) > generation || !canWrite(folder)) return
      // V8 rejects a cache that was made with other flags.
      keepBytecode(false)
      replace(cache, Buffer.concat([script.createCachedData(), Buffer.of(next)]))
      keepBytecode(true)
    }
    if (isNew) setTimeout(write, WRITE_AFTER_MS, generation).unref()
    process.once('exit', (code) => {
      if (code === 0) write(generation + 1)
      // A failed process may have run little code, so its cache does not count as a generation.
      else if (isNew) write(0)
    })
  }
  return script.runInThisContext()
}

/** Each role runs different functions and has its own cache. */
function roleOf(program: string): 'child' | 'command' | 'program' {
  if (program.endsWith('boot.mjs')) return 'child'
  return /[\\/](greenroom|cli[\\/]index\.[jt]s)$/.test(program) ? 'command' : 'program'
}

function read(file: URL): Buffer | undefined {
  try {
    return readFileSync(file)
  } catch {
    return undefined
  }
}

/** Avoids building a cache on a read-only file system. */
function canWrite(folder: URL): boolean {
  try {
    mkdirSync(folder, { recursive: true })
    accessSync(folder, constants.W_OK)
    return true
  } catch {
    return false
  }
}

function remove(file: URL): void {
  try {
    rmSync(file, { force: true })
  } catch {
    // The stale cache stays and is rejected again.
  }
}

/** Writes atomically, because other processes may be reading. A failure only costs compile time. */
function replace(file: URL, content: Buffer): void {
  const aside = new URL(`${file.href}.${process.pid}-${Math.random().toString(36).slice(2)}`)
  try {
    writeFileSync(aside, content, { mode: 0o600 })
    renameSync(aside, file)
  } catch {
    remove(aside)
  }
}
