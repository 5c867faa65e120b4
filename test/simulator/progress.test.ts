import { afterEach, expect, test, vi } from 'vitest'
import { makePlan } from './plan.ts'
import { progressWriter } from './progress.ts'
import { runPlan } from './run-plan.ts'

afterEach(() => vi.restoreAllMocks())

test('progress goes to stderr every five seconds, and not before', () => {
  const clock = vi.spyOn(performance, 'now').mockReturnValue(0)
  const stderr = vi.spyOn(console, 'error').mockImplementation(() => {})
  const write = progressWriter()
  for (const time of [4_999, 5_000, 9_999, 10_000]) {
    clock.mockReturnValue(time)
    write({ seedsDone: 2, seeds: 3, now: time / 2, end: 60_000 })
  }
  expect(stderr.mock.calls.flat()).toEqual([
    'after 5 s: 2 of 3 seeds done, 2.5 of 60.0 s simulated',
    'after 10 s: 2 of 3 seeds done, 5.0 of 60.0 s simulated',
  ])
})

test.each(['safety', 'liveness'] as const)('a run in %s mode ends at the time that it announces', (mode) => {
  const left: number[] = []
  runPlan(makePlan({ seed: 1, nodes: 3, mode }), { onProgress: (now, end) => left.push(end - now) })
  expect(left[0]).toBeGreaterThan(14_000)
  expect(left.at(-1)).toBeCloseTo(0)
})
