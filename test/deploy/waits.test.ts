import { afterEach, expect, test, vi } from 'vitest'
import { scaled, unscaled, WAIT_SCALE_VARIABLE } from '../../deploy/waits.ts'

afterEach(() => void vi.unstubAllEnvs())

test.for([
  ['', 3_500],
  ['0.2', 700],
] as const)('with the scale %j, a wait of 3,500 ms lasts %i ms', ([scale, ms]) => {
  vi.stubEnv(WAIT_SCALE_VARIABLE, scale)
  expect(scaled(3_500)).toBe(ms)
  expect(unscaled(ms)).toBeCloseTo(3_500)
})

test.for(['0', '-1', '2', 'fast'])('the scale %j is refused by the name of its variable', (scale) => {
  vi.stubEnv(WAIT_SCALE_VARIABLE, scale)
  expect(() => scaled(1_000)).toThrow(WAIT_SCALE_VARIABLE)
})
