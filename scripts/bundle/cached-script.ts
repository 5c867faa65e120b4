// Stands at the head of the module that runs the library, in the bundle that children boot from.

// An import would ask the module for everything that it exports, and `node:fs` loads its streams and promises for that.
const { accessSync, constants, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } =
  process.getBuiltinModule('node:fs')
const { getCompileCacheDir } = process.getBuiltinModule('node:module')
const { pathToFileURL } = process.getBuiltinModule('node:url')
const { Script } = process.getBuiltinModule('node:vm')

/** Processes that write the cache of a script, each with what the one before it has compiled, and what it has itself. */
const GENERATIONS = 3
/** Milliseconds after which the first process writes what there is, in case that others start before it has ended. */
const WRITE_AFTER_MS = 2_000
/** Tells the threads of a process that V8's flags are others there: it refuses each cache, and each that they would make. */
const CHANGED_FLAGS = 'greenroom: changed flags'

/**
 * Gives what a script evaluates to; whatever it compiled in earlier processes is not compiled again.
 *
 * @param file beside this one
 * @param hash of its text: V8 itself looks at its length alone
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
    // A root has threads that are actors, and is seldom ended by itself: its flags stay as they are.
    const changesFlags = role === 'child' && isMainThread
    const keepBytecode = (keep: boolean): void => {
      if (changesFlags) process.getBuiltinModule('node:v8').setFlagsFromString(`--${keep ? 'no-' : ''}flush-bytecode`)
    }
    if (changesFlags) setEnvironmentData(CHANGED_FLAGS, true)
    // else what ran at the start would no longer be compiled at the end
    keepBytecode(true)
    const write = (next: number): void => {
      if ((read(cache)?.at(-1) ?? 0) > generation || !canWrite(folder)) return
      // V8 refuses a cache that was made under other flags
      keepBytecode(false)
      replace(cache, Buffer.concat([script.createCachedData(), Buffer.of(next)]))
      keepBytecode(true)
    }
    if (isNew) setTimeout(write, WRITE_AFTER_MS, generation).unref()
    process.once('exit', (code) => {
      if (code === 0) write(generation + 1)
      // it has hardly begun, perhaps: better than nothing, and none of those that add to it
      else if (isNew) write(0)
    })
  }
  return script.runInThisContext()
}

/** Each runs other functions of the library. */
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

/** In a container that is read-only nobody makes what cannot be kept. */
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
    // it stays, and is refused again
  }
}

/** Whole or not at all, as others read it meanwhile; without a cache all is compiled as it is needed. */
function replace(file: URL, content: Buffer): void {
  const aside = new URL(`${file.href}.${process.pid}-${Math.random().toString(36).slice(2)}`)
  try {
    writeFileSync(aside, content, { mode: 0o600 })
    renameSync(aside, file)
  } catch {
    remove(aside)
  }
}
