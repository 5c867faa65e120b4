import { afterEach, expect, test, vi } from 'vitest'
import { fakeClock, openTestMesh } from 'greenroom/testing'
import { planner, reports } from './nightly.ts'

afterEach(() => {
  vi.useRealTimers()
  vi.unstubAllEnvs()
  vi.restoreAllMocks()
})

test('the report of a day is made in the next night', async () => {
  vi.stubEnv('REPORTS_URL', 'http://reports.example')
  vi.spyOn(globalThis, 'fetch').mockResolvedValue(new Response())
  vi.setSystemTime('2030-01-15T01:59:00Z')
  using clock = fakeClock()
  await using mesh = await openTestMesh({ modules: [planner, reports] })
  await clock.advance(2 * 60_000)
  expect(await mesh.act(() => reports.get('2030-01-14').read())).toEqual({ status: 'done', runs: 1 })
})
