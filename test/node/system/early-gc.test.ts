import { execFile } from 'node:child_process'
import { constants, PerformanceObserver } from 'node:perf_hooks'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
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

test.each(['--no-expose-gc', '--expose-gc', '--expose-gc-as=sweep'])(
  "early collection leaves V8's flags as they were under %s",
  async (flag) => {
    const program = fileURLToPath(new URL('fixtures/show-flags.ts', import.meta.url))
    const env = { ...process.env, GREENROOM_EARLY_GC: 'on' }
    const { stdout } = await promisify(execFile)(process.execPath, [flag, program], {
      env,
    })
    const [before, after] = stdout.split('\n')
    expect(after).toBe(before)
  },
)
