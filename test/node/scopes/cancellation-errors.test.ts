import { describe, expect, test } from 'vitest'
import { isCancellationError, isAnyCancellationError } from '../../../node/scopes/cancellation-errors.ts'
import { Cancelled } from '../../../node/errors/errors.ts'

const reason = new Cancelled('donny', 'enough')

describe('isCancellationError', () => {
  test.each([
    ['the reason itself', reason],
    ['an AbortError that it caused', abortError(reason)],
    ['an AggregateError of echoes only', new AggregateError([reason, abortError(reason)])],
    ['what `await using` makes of two echoes', suppressed(reason, abortError(reason))],
    ['what several resources make of theirs', suppressed(reason, suppressed(reason, reason))],
  ])('recognises %s', (_, error) => {
    expect(isCancellationError(error, reason)).toBe(true)
  })

  test.each([
    ['an equal reason that somebody else made', new Cancelled('donny', 'enough')],
    ['an AbortError with another cause', abortError(new Cancelled('donny', 'enough'))],
    ['an AbortError without a cause', abortError(undefined)],
    ['an error that only mentions the reason', new Error('while stopping', { cause: reason })],
    ['an AggregateError with one real failure in it', new AggregateError([reason, new Error('boom')])],
    ['a SuppressedError whose clean-up really failed', suppressed(new Error('boom'), reason)],
    ['a SuppressedError whose block really failed', suppressed(reason, new Error('boom'))],
    ['an empty AggregateError', new AggregateError([])],
    ['an error that holds nothing but itself', holdingItself()],
    ['an AggregateError whose errors are missing', Object.setPrototypeOf(new Error('x'), AggregateError.prototype)],
    ['undefined', undefined],
    ['null', null],
    ['a string', 'enough'],
  ])('rejects %s', (_, error) => {
    expect(isCancellationError(error, reason)).toBe(false)
  })

  test('is false for a scope that was not cancelled', () => {
    expect(isCancellationError(reason, undefined)).toBe(false)
    expect(isCancellationError(undefined, undefined)).toBe(false)
  })
})

describe('isAnyCancellationError', () => {
  const hostile = Object.defineProperty(new Error('x'), 'name', {
    get: () => {
      throw new RangeError('do not look')
    },
  })

  test.each([
    ['a reason', reason, true],
    ['an AbortError that a reason caused', abortError(reason), true],
    ['what `await using` makes of two reasons', suppressed(reason, new Cancelled('gretchen', 'it is late')), true],
    ['an AbortError of somebody else', abortError(new Error('a user')), false],
    ['an error that only mentions the reason', new Error('while stopping', { cause: reason }), false],
    ['what throws when it is looked at', hostile, false],
    ['nothing', undefined, false],
  ])('classifies %s', (_, error, echo) => {
    expect(isAnyCancellationError(error)).toBe(echo)
  })
})

function abortError(cause: unknown): Error {
  const error = new Error('The operation was aborted', { cause })
  error.name = 'AbortError'
  return error
}

function suppressed(error: unknown, first: unknown): Error {
  return new SuppressedError(error, first)
}

function holdingItself(): Error {
  const error = new AggregateError([])
  error.errors.push(error, error)
  return error
}
