import { isTuned } from './process-tuning.ts'

/** Bytes of new buffers that force a minor garbage collection. */
export const BYTES_PER_COLLECTION = 4 * 1024 * 1024

type Collector = (options?: { readonly type: 'minor'; readonly execution: 'sync' }) => void

let uncollected = 0
let collect: Collector | undefined

/**
 * Records the allocation of a short-lived buffer.
 *
 * Buffers live outside V8's heap, so they never trigger a minor collection, which takes 0.1 ms. V8 instead marks the
 * whole heap later, which takes several milliseconds. A minor collection every few megabytes avoids that.
 */
export function noteBuffer(bytes: number): void {
  uncollected += bytes
  if (uncollected < BYTES_PER_COLLECTION) return
  uncollected = 0
  if (!isTuned('GREENROOM_EARLY_GC')) return
  collector()({ type: 'minor', execution: 'sync' })
}

/** Runs a full collection, where early collection is on. It blocks for about a millisecond a megabyte of small objects. */
export function collectAll(): void {
  if (isTuned('GREENROOM_EARLY_GC')) collector()()
}

function collector(): Collector {
  collect ??= obtainGc() ?? (() => {})
  return collect
}

/**
 * V8 gives `gc` only to contexts that are created while `--expose-gc` is set. Unless the user has set it, it is set for
 * one context and then cleared again.
 */
function obtainGc(): Collector | undefined {
  // Loaded here because most actors never need them.
  const { setFlagsFromString } = process.getBuiltinModule('node:v8')
  const { runInNewContext } = process.getBuiltinModule('node:vm')
  // The standard globals are not enumerable, so this copies only what V8's flags have added.
  const exposed = (): { gc?: Collector } => runInNewContext('({ ...globalThis })') as { gc?: Collector }
  const byUser = exposed()
  // Another name may be that of --expose-gc-as, which clearing the flag would turn off.
  if (Object.keys(byUser).length > 0) return byUser.gc
  setFlagsFromString('--expose-gc')
  try {
    return exposed().gc
  } finally {
    setFlagsFromString('--no-expose-gc')
  }
}
