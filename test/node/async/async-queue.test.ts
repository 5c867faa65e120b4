import { expect, test } from 'vitest'
import { AsyncQueue } from '../../../node/async/async-queue.ts'
import { CancelScope } from '../../../node/scopes/cancel-scope.ts'

const full = new Error('full')

test('a waiting consumer is woken by an item, a loss and the end', async () => {
  const queue = new AsyncQueue<number>({ maxItems: 2 }, 'drop-oldest')
  for (const [wake, isOpen, taken] of [
    [() => queue.push(1), true, { missed: 0, items: [1] }],
    [() => queue.lose(3), true, { missed: 3, items: [] }],
    [() => queue.end(), false, { missed: 0, items: [] }],
  ] as const) {
    const waiting = queue.wait()
    wake()
    expect([await waiting, queue.take()]).toEqual([isOpen, taken])
  }
})

test('a queue that drops its oldest items reports their number once', () => {
  const queue = new AsyncQueue<number>({ maxItems: 2 }, 'drop-oldest')
  for (const item of [1, 2, 3, 4, 5]) queue.push(item)
  expect(queue.take(1)).toEqual({ missed: 3, items: [4] })
  expect(queue.take()).toEqual({ missed: 0, items: [5] })
})

test('a queue that fails on overflow gives the items that fitted, then the error', async () => {
  const queue = new AsyncQueue<number>({ maxItems: 2 }, () => full)
  for (const item of [1, 2, 3]) queue.push(item)
  expect(() => queue.throwIfFailed()).toThrow(full)
  expect([await queue.wait(), queue.take()]).toEqual([true, { missed: 0, items: [1, 2] }])
  queue.push(4)
  await expect(queue.wait()).rejects.toBe(full)
})

test('a queue that has ended takes no later item or error', async () => {
  const queue = new AsyncQueue<number>({ maxItems: 2 }, () => full)
  queue.end()
  queue.push(1)
  queue.fail(full)
  expect(await queue.wait()).toBe(false)
})

test('a cancelled wait loses no item', async () => {
  const queue = new AsyncQueue<number>({ maxItems: 2 }, () => full)
  const scope = new CancelScope()
  const waiting = scope.run(async () => await queue.wait())
  scope.cancel('enough')
  queue.push(1)
  await expect(waiting).rejects.toBe(scope.reason)
  expect(queue.take().items).toEqual([1])
})
