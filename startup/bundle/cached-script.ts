import { cacheFolders, readCache, release, writeCache } from './cache-folder.ts'

const { Script, runInThisContext } = process.getBuiltinModule('node:vm')
const { cachedDataVersionTag, setFlagsFromString } = process.getBuiltinModule('node:v8')

/** How many processes extend the cache in turn. Each adds the functions that it compiled. */
const GENERATIONS = 3
/** The first process writes an early cache after this delay, for processes that start before it exits. */
const WRITE_AFTER_MS = 2_000
/** Tells worker threads that V8's flags were changed, so any cache that they read or write would be rejected. */
const CHANGED_FLAGS = 'greenroom: changed flags'

/** Each role runs different functions and has its own cache. */
let role: 'child' | 'command' | 'program' = 'program'
let folders: ReturnType<typeof cacheFolders> | undefined
/** One for each script whose cache this process extends. */
const writers: ((isComplete: boolean) => void)[] = []

export function caches(): ReturnType<typeof cacheFolders> {
  folders ??= cacheFolders(import.meta.dirname)
  return folders
}

/** Also caches every other module, and writes at exit. Only for processes that are ours, or whose user has asked for it. */
export function ownProcess(as: typeof role): void {
  role = as
  const { writable, all } = caches()
  const folder = writable ?? all[0]
  if (folder !== undefined) process.getBuiltinModule('node:module').enableCompileCache(folder)
  // A failed process may have run little code, so its cache does not count as a generation.
  process.once('exit', (code) => saveCompiled(code === 0))
}

/** Adds the functions that this process has compiled to the cache, once. */
export function saveCompiled(isComplete = true): void {
  for (const write of writers.splice(0)) write(isComplete)
}

/**
 * Evaluates a script, reusing the code that earlier processes compiled.
 *
 * @param source ASCII text, which is released
 * @param name names the cache. It includes a hash of the source, because V8 checks only its length.
 */
export function runCached(source: Buffer, filename: string, name: string): unknown {
  const text = source.toString('latin1')
  release(source)
  // jest gives each test its own globals, which only an indirect eval can reach.
  // oxlint-disable-next-line no-eval
  if (runInThisContext('globalThis') !== globalThis) return globalThis.eval(`${text}\n//# sourceURL=${filename}`)
  const { all, writable } = process.env['NODE_DISABLE_COMPILE_CACHE'] ? { all: [] } : caches()
  const file = `${name}-${role}-${cachedDataVersionTag()}`
  const kept = all.reduceRight<Buffer | undefined>((found, folder) => found ?? readCache(folder, file), undefined)
  const script = new Script(text, { filename, cachedData: kept?.subarray(0, -1) })
  const isNew = kept === undefined || script.cachedDataRejected === true
  const generation = isNew ? 0 : kept.at(-1)!
  const seen = kept?.at(-1) ?? 0
  release(kept)
  if (generation < GENERATIONS && writable !== undefined) {
    const { getEnvironmentData, isMainThread, setEnvironmentData } = process.getBuiltinModule('node:worker_threads')
    if (!isMainThread && getEnvironmentData(CHANGED_FLAGS) === true) return script.runInThisContext()
    // A root keeps its flags, because it may run thread actors and seldom exits by itself.
    const changesFlags = role === 'child' && isMainThread
    const keepBytecode = (keep: boolean): void => {
      if (changesFlags) setFlagsFromString(`--${keep ? 'no-' : ''}flush-bytecode`)
    }
    if (changesFlags) setEnvironmentData(CHANGED_FLAGS, true)
    // Otherwise V8 would flush the start-up bytecode before the cache is written. The other script is compiled first.
    if (changesFlags) queueMicrotask(() => keepBytecode(true))
    const write = (next: number): void => {
      // Another process has extended it meanwhile.
      if ((readCache(writable, file)?.at(-1) ?? 0) > seen) return
      // V8 rejects a cache that was made with other flags.
      keepBytecode(false)
      writeCache(writable, file, Buffer.concat([script.createCachedData(), Buffer.of(next)]))
      keepBytecode(true)
    }
    if (isNew) process.getBuiltinModule('node:timers').setTimeout(write, WRITE_AFTER_MS, 0).unref()
    writers.push((isComplete) => {
      if (isComplete) write(generation + 1)
      else if (isNew) write(0)
    })
  }
  return script.runInThisContext()
}
