import { expect, test, vi } from 'vitest'
import { type DeferredStep, PendingCommit } from '../../../durable/workflow/driver/pending-commit.ts'

const step: DeferredStep = { operation: { type: 'step', id: 'a#1', keyId: 'a#1', scopes: [] }, spentRecords: [] }
const start = { type: 'start', id: 'child', scopes: [], nursery: 'n#1', workflow: 'w', args: [], bytes: 1 } as const

function setUp() {
  const commit = vi.fn(async () => {})
  const take = vi.fn()
  return { pending: new PendingCommit({ take }, commit), commit, take }
}

test('starts stay pending until a commit has carried them', () => {
  const { pending } = setUp()
  pending.addStart(start)
  expect(pending.flush()).toBeUndefined()
  expect(pending.starts).toEqual([{ ...start, isDeferred: true }])
  pending.clearStarts()
  expect(pending.starts).toEqual([])
})

test.each([
  [256, 1],
  [5, 1024 * 1024],
])('%i starts of %i bytes fill a commit', (count, bytes) => {
  const { pending } = setUp()
  while (!pending.isFull) pending.addStart({ ...start, bytes })
  expect(pending.starts).toHaveLength(count)
})

test('all flushes of a step share one commit', async () => {
  const { pending, commit, take } = setUp()
  pending.addStep(step)
  const flushed = pending.flush()
  pending.clearStarts()
  expect(pending.takeStep()).toBeUndefined()
  expect(pending.flush()).toBe(flushed)
  await flushed
  expect(pending.flush()).toBeUndefined()
  expect(commit.mock.calls).toEqual([[step]])
  expect(take.mock.calls).toEqual([['a#1']])
})

test("a step that was taken for the run's end is not flushed", () => {
  const { pending } = setUp()
  pending.addStep(step)
  expect(pending.takeStep()).toBe(step)
  expect(pending.flush()).toBeUndefined()
})

test('a failed flush fails each later flush, so no effect overtakes the step', async () => {
  const { pending, commit } = setUp()
  commit.mockRejectedValueOnce(new Error('fenced out'))
  pending.addStep(step)
  await expect(pending.flush()).rejects.toThrow('fenced out')
  await expect(pending.flush()).rejects.toThrow('fenced out')
})

test('a value that is shown during a commit waits for the next commit', () => {
  const { pending } = setUp()
  const newer = Uint8Array.of(2)
  pending.shown = newer
  pending.clearShown(Uint8Array.of(1))
  expect(pending.shown).toBe(newer)
  pending.clearShown(newer)
  expect(pending.shown).toBeUndefined()
})
