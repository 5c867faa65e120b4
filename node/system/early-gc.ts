import { isTuned } from './process-tuning.ts'

/** Bytes of buffers that are made until those that nobody uses any more are collected, whatever is going on. */
export const BYTES_PER_COLLECTION = 4 * 1024 * 1024
/** The same for a moment in which nothing is waited for but another process. */
export const BYTES_PER_PAUSE = 2 * 1024 * 1024

type Collector = (options: { readonly type: 'minor'; readonly execution: 'sync' }) => void

let uncollected = 0
let collectYoung: (() => void) | undefined

/**
 * Says that a buffer was made which its user will soon be done with.
 *
 * Buffers lie outside of V8's heap, so the young generation, where they could be collected in a tenth of a millisecond,
 * never fills up with them: V8 notices megabytes later, and then marks the whole heap, several milliseconds long. A
 * collection of the young generation for every few megabytes of buffers spares that.
 */
export function noteBuffer(bytes: number): void {
  uncollected += bytes
  if (uncollected >= BYTES_PER_COLLECTION) collect()
}

/**
 * Says that a call, or an answer, has just left: a collection that is due soon takes nobody's time while the other process
 * is at work. One that comes while an answer arrives is what the slowest calls beside bulk wait for.
 */
export function notePause(): void {
  if (uncollected >= BYTES_PER_PAUSE) collect()
}

/**
 * Empties the young generation, so that no collection is due in what comes next: what is still in use leaves it when it has
 * outlived two of them.
 */
export function emptyYoung(): void {
  collect()
  collect()
}

function collect(): void {
  uncollected = 0
  if (!isTuned('GREENROOM_EARLY_GC')) return
  collectYoung ??= findCollector()
  collectYoung()
}

/** V8 shows its collector to contexts that are made while the flag is set; without it nothing is collected early. */
function findCollector(): () => void {
  // Asked for here: most actors never need them, and each start would load them.
  const { setFlagsFromString } = process.getBuiltinModule('node:v8')
  const { runInNewContext } = process.getBuiltinModule('node:vm')
  try {
    setFlagsFromString('--expose-gc')
    const collector = runInNewContext('gc') as Collector
    return () => {
      // There is so little to do that to wake V8's other threads for it takes longer.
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
