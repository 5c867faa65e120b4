import { isTuned } from './process-tuning.ts'

/** Bytes of new buffers that force a minor garbage collection. */
export const BYTES_PER_COLLECTION = 4 * 1024 * 1024

type Collector = (options: { readonly type: 'minor'; readonly execution: 'sync' }) => void

let uncollected = 0
let collectYoung: (() => void) | undefined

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
  collectYoung ??= findCollector()
  collectYoung()
}

/** V8 exposes `gc` to contexts created while the flag is set. If that fails, early collection is off. */
function findCollector(): () => void {
  // Loaded here because most actors never need them.
  const { setFlagsFromString } = process.getBuiltinModule('node:v8')
  const { runInNewContext } = process.getBuiltinModule('node:vm')
  try {
    setFlagsFromString('--expose-gc')
    const collector = runInNewContext('gc') as Collector
    return () => {
      // Waking V8's helper threads would take longer than the collection.
      setFlagsFromString('--no-parallel-scavenge')
      collector({ type: 'minor', execution: 'sync' })
      setFlagsFromString('--parallel-scavenge')
    }
  } catch {
    return () => {}
  } finally {
    setFlagsFromString('--no-expose-gc')
  }
}
