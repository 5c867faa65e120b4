import { constants, PerformanceObserver } from 'node:perf_hooks'
import { beforeEach, expect, test } from 'vitest'
import { ownProcess } from '../../../node/system/process-tuning.ts'
import { BYTES_PER_COLLECTION, noteBuffer } from '../../../node/system/early-gc.ts'
import { eventually } from '../../support/eventually.ts'

beforeEach(ownProcess)

/** Collections by kind, from now on. */
function watchCollections(): { readonly minor: number; readonly major: number; stop(): void } {
  const counts = { minor: 0, major: 0 }
  const observer = new PerformanceObserver((list) => {
    for (const entry of list.getEntries()) {
      const { kind } = (entry as unknown as { detail: { kind: number } }).detail
      if (kind === constants.NODE_PERFORMANCE_GC_MINOR) counts.minor += 1
      if (kind === constants.NODE_PERFORMANCE_GC_MAJOR) counts.major += 1
    }
  })
  observer.observe({ entryTypes: ['gc'] })
  return Object.assign(counts, { stop: () => observer.disconnect() })
}

test('unused buffers are collected every BYTES_PER_COLLECTION, without a collection of the whole heap', async () => {
  const every = BYTES_PER_COLLECTION
  const piece = 64 * 1024
  const rounds = 200
  const watch = watchCollections()
  const before = process.memoryUsage().arrayBuffers
  let most = 0
  for (let bytes = 0; bytes < rounds * every; bytes += piece) {
    noteBuffer(piece)
    new Uint8Array(piece).fill(1)
    if (bytes % every === 0) most = Math.max(most, process.memoryUsage().arrayBuffers - before)
  }
  await eventually('the collections are counted', () => watch.minor >= rounds - 1)
  watch.stop()
  expect(watch.minor).toBeLessThan(1.5 * rounds)
  // One may have been due before.
  expect(watch.major).toBeLessThanOrEqual(1)
  expect(most).toBeLessThan(4 * every)
})

test('early collection does not expose a global gc', () => {
  noteBuffer(BYTES_PER_COLLECTION)
  expect(globalThis).not.toHaveProperty('gc')
})
