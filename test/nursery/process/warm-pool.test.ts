import { afterEach, expect, test, vi } from 'vitest'
import { MAX_REFILL_MS, REFILL_MS, WarmPool } from '../../../nursery/process/warm-pool.ts'

afterEach(() => void vi.useRealTimers())

test(`the pool is filled REFILL_MS (${REFILL_MS}) after the last start, and MAX_REFILL_MS (${MAX_REFILL_MS}) after the first one at the latest`, async () => {
  vi.useFakeTimers()
  const fail = (): never => {
    throw new Error('nothing is started here')
  }
  const pool = new WarmPool(1, fail)
  const fills: number[] = []
  const begun = performance.now()
  vi.spyOn(pool, 'fill').mockImplementation(() => void fills.push(performance.now() - begun))
  for (let started = 0; started < 4; started++) {
    pool.refill()
    vi.advanceTimersByTime(REFILL_MS / 2)
  }
  expect(fills).toEqual([])
  vi.advanceTimersByTime(REFILL_MS / 2)
  expect(fills).toEqual([2.5 * REFILL_MS])
  for (let passed = 0; passed < 2 * MAX_REFILL_MS; passed += REFILL_MS / 2) {
    pool.refill()
    vi.advanceTimersByTime(REFILL_MS / 2)
  }
  expect(fills.slice(1, 3)).toEqual([1, 2].map((times) => 2.5 * REFILL_MS + times * MAX_REFILL_MS))
  await pool.close()
})
