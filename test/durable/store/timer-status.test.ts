// Released builds write and read these columns in the same store.
import { expect, test } from 'vitest'
import { missingFunctionText, missingMigrationText } from '../../../durable/store/missing-code.ts'
import { countedFailureText, readTimer, type TimerStatus, withStatus } from '../../../durable/store/timer-status.ts'

const FUNCTION = "NotExposed: 'shop.cart' has no function 'expire': give it one, or clear the timer"
const MIGRATION = 'the state of "cart/17" has version 3, but this code has migrations up to 2: run the newer code'
const RUNNING = '[running at peer/2 until 9] '
const claim = { peerId: 'peer', inc: 2, until: 9 }

test.each<[number, string, TimerStatus]>([
  [5, '', { type: 'due', at: 5, lastError: '' }],
  [5, 'declined', { type: 'due', at: 5, lastError: 'declined' }],
  [5, FUNCTION, { type: 'lacksCode', at: 5, lastError: missingFunctionText('shop.cart', 'expire') }],
  [5, MIGRATION, { type: 'lacksCode', at: 5, lastError: missingMigrationText('cart/17', 3, 2) }],
  [5, '[given up] declined', { type: 'givenUp', at: 5, lastError: 'declined' }],
  [5, RUNNING, { type: 'running', at: 5, lastError: '', claim }],
  [5, RUNNING + FUNCTION, { type: 'running', at: 5, lastError: FUNCTION, claim }],
  [253_370_764_800_000, 'declined', { type: 'parked', lastError: 'declined' }],
  [253_370_764_800_001, '', { type: 'page', lastError: '' }],
])('the due time %d with the error %j is read and written as released', (due, error, status) => {
  const timer = { path: 'cart/17', name: 'timer:expire', id: 'a', due: 1, attempts: 3, error: 'earlier' }
  expect(readTimer({ due, error })).toEqual(status)
  expect(withStatus(timer, status)).toEqual({ ...timer, due, error })
})

test.each([FUNCTION, MIGRATION, RUNNING, '[given up] '])('%j is no status if a function has thrown it', (text) => {
  expect(readTimer({ due: 5, error: countedFailureText(text) })).toEqual({
    type: 'due',
    at: 5,
    lastError: `Error: ${text}`,
  })
})

test.each(['', 'Error: declined', `RemoteActorError: ${FUNCTION}`])('the failure %j is stored as it is', (text) => {
  expect(countedFailureText(text)).toBe(text)
})
