import { expect, test } from 'vitest'
import { makePlan, OVERLAP_UP_TO } from './plan.ts'

test.each([
  [OVERLAP_UP_TO, true],
  [OVERLAP_UP_TO + 1, false],
])('whether the faults of %i roots overlap is %s', (nodes, overlap) => {
  const faults = makePlan({ seed: 42, nodes, faults: ['partition'] }).happenings.filter(
    ({ what }) => what === 'partition',
  )
  expect(faults.length).toBeGreaterThan(1)
  expect(faults.some(({ at, lasts }, index) => at + lasts > (faults[index + 1]?.at ?? Infinity))).toBe(overlap)
})
