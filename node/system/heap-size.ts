import { getHeapStatistics } from 'node:v8'
import { resourceLimits } from 'node:worker_threads'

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
