// Releases 0.3.0 and 0.4.0 write and read these texts in the same store.
import { expect, test } from 'vitest'
import {
  countedFailureText,
  lackedCode,
  lackedFunctionText,
  lackedMigrationText,
} from '../../../durable/store/lacked-code.ts'

const FUNCTION = "NotExposed: 'shop.cart' has no function 'expire': give it one, or clear the timer"
const MIGRATION = 'the state of "cart/17" has version 3, but this code has migrations up to 2: run the newer code'

test('lacked code is stored with the released texts', () => {
  expect(lackedFunctionText('shop.cart', 'expire')).toBe(FUNCTION)
  expect(lackedMigrationText('cart/17', 3, 2)).toBe(MIGRATION)
})

test.each([FUNCTION, MIGRATION])('%s means lacked code, unless a function has thrown it', (error) => {
  expect(lackedCode({ error })).toBe(true)
  expect(lackedCode({ error: countedFailureText(error) })).toBe(false)
})

test.each(['', 'Error: declined', `RemoteActorError: ${FUNCTION}`])('%j is stored as it is, and counts', (error) => {
  expect([countedFailureText(error), lackedCode({ error })]).toEqual([error, false])
})
