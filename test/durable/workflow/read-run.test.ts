import { expect, test } from 'vitest'
import { countChildren, readRun } from '../../../durable/workflow/format/read-run.ts'
import { newRun, type Run } from '../../../durable/workflow/format/run.ts'

test.each<[string, Partial<Run>, Partial<ReturnType<typeof readRun>>]>([
  ['no optional field', {}, { priority: 0, enqueuedAtMicros: 5_000, isCounted: false }],
  ['a dispatcher', { isDispatched: true, priority: 2, order: [7] }, { priority: 2, enqueuedAtMicros: 7 }],
  ['no dispatcher', { isDispatched: false, priority: 2, order: [7] }, { priority: 0, enqueuedAtMicros: 5_000 }],
  ['a finished step', { lastStep: 'pay' }, { isCounted: true, isCountReset: false }],
  ['a child', { workflows: ['mail'] }, { isCounted: true }],
  ['a failed attempt', { isCounted: true }, { isCounted: true }],
  ['a retry', { lastStep: 'pay', isCounted: false }, { isCounted: false, isCountReset: true }],
  ['a stored start', { order: [5_000], wokenAt: 9 }, { queuedAt: 5 }],
  ['a wait behind it', { begunAt: 6, wokenAt: 9 }, { queuedAt: 9 }],
])('readRun completes a row with %s, and leaves it unchanged', (_, fields, facts) => {
  const run = Object.freeze({ ...newRun(), ticket: 5_000, ...fields }) as Run
  expect(readRun(run)).toMatchObject(facts)
})

test.each([
  [{ started: 5 }, { ended: 3, started: 5, isKnown: true }],
  [{ started: 1 }, { ended: 0, started: 2, isKnown: true }],
  [{}, { ended: 0, started: 2, isKnown: false }],
])('a nursery with %o counts at least its open children', (fields, counts) => {
  const nursery = { id: 'all#1', scopes: [], firstPage: 0, atOnce: 9, deadline: 0, isRace: false, open: 2 }
  expect(countChildren({ ...nursery, ...fields })).toEqual(counts)
})
