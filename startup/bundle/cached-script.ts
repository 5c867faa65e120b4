import type { Script } from 'node:vm'
import { cacheFolders, readCache, release, writeCache } from './cache-folder.ts'

const { Script: CompiledScript, runInThisContext } = process.getBuiltinModule('node:vm')
const { cachedDataVersionTag, setFlagsFromString } = process.getBuiltinModule('node:v8')

/** How many processes extend the cache in turn. Each adds the functions that it compiled. */
const GENERATIONS = 3
/** The first process writes an early cache after this delay, for processes that start before it exits. */
const WRITE_AFTER_MS = 2_000
/** Tells worker threads that V8's flags were changed, so any cache that they read or write would be rejected. */
const CHANGED_FLAGS = 'greenroom: changed flags'

/** V8 copies cached code that does not start at a multiple of eight bytes. */
const LENGTH_BYTES = 8

export interface Source {
  readonly code: string
  /** What stacks call it. */
  readonly filename: string
}

/** Each role runs different functions and has its own cache. */
let role: 'child' | 'command' | 'program' = 'program'
let folders: ReturnType<typeof cacheFolders> | undefined
/** One for each cache that this process extends. */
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
  if (folder !== undefined && usesCache()) process.getBuiltinModule('node:module').enableCompileCache(folder)
  // A failed process may have run little code, so its cache does not count as a generation.
  process.once('exit', (code) => saveCompiled(code === 0))
}

export function isChild(): boolean {
  return role === 'child'
}

/** Cached code lacks the counters of coverage, so V8 would report its branches as covered. */
function usesCache(): boolean {
  return !process.env['NODE_DISABLE_COMPILE_CACHE'] && !process.env['NODE_V8_COVERAGE']
}

/** Adds the functions that this process has compiled to the cache, once. */
export function saveCompiled(isComplete = true): void {
  for (const write of writers.splice(0)) write(isComplete)
}

/**
 * Evaluates scripts, reusing the code that earlier processes compiled. They share one cache file.
 *
 * @param name names the cache. It includes a checksum of the sources, because V8 checks only their lengths.
 */
export function runCached(sources: readonly Source[], name: string): unknown[] {
  // jest gives each test its own globals, which only an indirect eval can reach.
  if (runInThisContext('globalThis') !== globalThis)
    // oxlint-disable-next-line no-eval
    return sources.map(({ code, filename }): unknown => globalThis.eval(`${code}\n//# sourceURL=${filename}`))
  const { all, writable } = usesCache() ? caches() : { all: [] }
  const file = `${name}-${role}-${cachedDataVersionTag()}`
  const kept = all.reduceRight<Buffer | undefined>((found, folder) => found ?? readCache(folder, file), undefined)
  const parts = kept === undefined ? [] : unpack(kept)
  const scripts = sources.map(({ code, filename }, i) => new CompiledScript(code, { filename, cachedData: parts[i] }))
  const isNew = kept === undefined || scripts.some((script) => script.cachedDataRejected === true)
  const seen = kept?.at(-1) ?? 0
  release(kept)
  if (writable !== undefined && (isNew || seen < GENERATIONS))
    extendLater(scripts, { folder: writable, file, isNew, seen })
  return scripts.map((script): unknown => script.runInThisContext())
}

interface Cache {
  readonly folder: string
  readonly file: string
  /** Whether this process found none that it could use. */
  readonly isNew: boolean
  /** The generation that this process found. */
  readonly seen: number
}

function extendLater(scripts: readonly Script[], { folder, file, isNew, seen }: Cache): void {
  const { getEnvironmentData, isMainThread, setEnvironmentData } = process.getBuiltinModule('node:worker_threads')
  if (!isMainThread && getEnvironmentData(CHANGED_FLAGS) === true) return
  // A root keeps its flags, because it may run thread actors and seldom exits by itself.
  const changesFlags = role === 'child' && isMainThread
  const keepBytecode = (keep: boolean): void => {
    if (changesFlags) setFlagsFromString(`--${keep ? 'no-' : ''}flush-bytecode`)
  }
  if (changesFlags) setEnvironmentData(CHANGED_FLAGS, true)
  // Otherwise V8 would flush the start-up bytecode before the cache is written. The other scripts are compiled first.
  if (changesFlags) queueMicrotask(() => keepBytecode(true))
  const write = (generation: number): void => {
    // Another process has extended it meanwhile.
    if ((readCache(folder, file)?.at(-1) ?? 0) > seen) return
    // V8 rejects a cache that was made with other flags.
    keepBytecode(false)
    writeCache(folder, file, pack(scripts, generation))
    keepBytecode(true)
  }
  if (isNew) process.getBuiltinModule('node:timers').setTimeout(write, WRITE_AFTER_MS, 0).unref()
  writers.push((isComplete) => {
    if (isComplete) write(isNew ? 1 : seen + 1)
    else if (isNew) write(0)
  })
}

/** Each script's code after its length, and the generation in the last byte. */
function pack(scripts: readonly Script[], generation: number): Buffer {
  const parts = scripts.flatMap((script) => {
    const code = script.createCachedData()
    const length = Buffer.alloc(LENGTH_BYTES)
    length.writeUInt32BE(code.length)
    return [length, code]
  })
  return Buffer.concat([...parts, Buffer.of(generation)])
}

function unpack(packed: Buffer): Buffer[] {
  const parts: Buffer[] = []
  for (let at = 0; at < packed.length - 1; at += LENGTH_BYTES + parts.at(-1)!.length)
    parts.push(packed.subarray(at + LENGTH_BYTES, at + LENGTH_BYTES + packed.readUInt32BE(at)))
  return parts
}
