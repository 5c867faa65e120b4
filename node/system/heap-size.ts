import { getHeapStatistics } from 'node:v8'
import { resourceLimits } from 'node:worker_threads'
import { collectAll } from './early-gc.ts'

const MIB = 1024 * 1024
/** The largest young generation that a supported Node has by default. */
const YOUNG_BYTES = 192 * MIB

/** Bytes of long-lived objects at which V8 aborts. V8 reports this only as a sum with the young generation. */
export function heapSize(): number {
  const total = getHeapStatistics().heap_size_limit
  const flags = [process.env['NODE_OPTIONS'], ...process.execArgv].join(' ')
  const flag = [...flags.matchAll(/--max[-_]old[-_]space[-_]size=(\d+)/g)].at(-1)?.[1]
  const given = Number(flag ?? resourceLimits.maxOldGenerationSizeMb) * MIB
  return given > 0 && given <= total ? given : Math.max(total - YOUNG_BYTES, total / 2)
}

/** The time from which the next collection may run. */
let mayCollectAt = 0

/** Bytes by which the heap can grow before it reaches `ceiling`. Garbage is collected first if fewer than `wanted`. */
export function heapRoom(ceiling: number, wanted: number): number {
  const room = (): number => ceiling - getHeapStatistics().used_heap_size
  const start = performance.now()
  if (room() < wanted && start >= mayCollectAt) {
    collectAll()
    // A peer that keeps sending too much gets at most half of the time for collections.
    mayCollectAt = 2 * performance.now() - start
  }
  return room()
}
