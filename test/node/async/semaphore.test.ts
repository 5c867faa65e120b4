import { expect, test } from 'vitest'
import { CancelScope } from '../../../node/scopes/cancel-scope.ts'
import { Semaphore } from '../../../node/async/semaphore.ts'
import { within } from '../../support/within.ts'

const full = new Error('full')
const scope = new CancelScope()

test('waiters acquire in FIFO order', async () => {
  const places = new Semaphore(1, 10, () => full)
  expect(places.acquire(scope)).toBeUndefined()
  const order: number[] = []
  const waiting = [1, 2, 3].map(async (i) => {
    await places.acquire(scope)
    order.push(i)
    places.release()
  })
  places.release()
  await within('all of them', Promise.all(waiting))
  expect(order).toEqual([1, 2, 3])
  expect(places.acquire(scope)).toBeUndefined()
})

test('a cancelled waiter consumes no permit', async () => {
  const places = new Semaphore(1, 10, () => full)
  void places.acquire(scope)
  const cancelled = new CancelScope()
  const gone = places.acquire(cancelled)
  const next = places.acquire(scope)
  cancelled.cancel('enough')
  await expect(gone).rejects.toBe(cancelled.reason)
  places.release()
  await within('the next one', next!)
})

test('waiters above the limit are refused', async () => {
  const places = new Semaphore(0, 1, () => full)
  const first = places.acquire(scope)
  await expect(places.acquire(scope)).rejects.toBe(full)
  places.wakeAll()
  await within('the first one', first!)
})
