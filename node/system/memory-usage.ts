import { getHeapStatistics } from 'node:v8'

/** Like `process.memoryUsage()`, which on Linux needs /proc and a free descriptor. Without them, `rss` is the peak. */
export function memoryUsage(): Omit<NodeJS.MemoryUsage, 'arrayBuffers'> {
  try {
    return process.memoryUsage()
  } catch {
    const { total_heap_size: heapTotal, used_heap_size: heapUsed, external_memory: external } = getHeapStatistics()
    return { rss: process.resourceUsage().maxRSS * 1_024, heapTotal, heapUsed, external }
  }
}
