import { describe, expect, test } from 'vitest'
import { useTestMesh } from '../../nursery/support/test-mesh.ts'
import { cancelScope, currentSignal, failAfter, moveOnAfter, openNursery, shield } from '../../../index.ts'
import { failureOf } from '../../support/failure-of.ts'
import { isCancellationError, isAnyCancellationError } from '../../../node/scopes/cancellation-errors.ts'
import { Cancelled, DeadlineExceeded } from '../../../node/errors/errors.ts'

useTestMesh()

const reason = new Cancelled('donny', 'enough')

describe('isCancellationError', () => {
  test.each([
    ['the reason itself', reason],
    ['an AbortError that it caused', abortError(reason)],
    [
      "a library's error that it caused, at any depth",
      new Error('query', { cause: new Error('x', { cause: reason }) }),
    ],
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
    ['one of our own errors that it caused', new DeadlineExceeded(5, undefined, { cause: reason })],
    ['an AggregateError with one real failure in it', new AggregateError([reason, new Error('boom')])],
    ['a SuppressedError whose clean-up really failed', suppressed(new Error('boom'), reason)],
    ['a SuppressedError whose block really failed', suppressed(reason, new Error('boom'))],
    ['a failure that names the reason as its cause', new AggregateError([new Error('boom')], '', { cause: reason })],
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

/** Rejects with a library's own error when the current signal aborts. */
const request = (error: (reason: unknown) => Error): Promise<never> => {
  const signal = currentSignal()
  return new Promise((_, reject) => signal.addEventListener('abort', () => reject(error(signal.reason))))
}

describe.each<[string, (reason: unknown) => Error]>([
  ['has the reason as its cause', (cause) => new Error('the command was stopped', { cause })],
  ['has the code ERR_CANCELED', () => Object.assign(new Error('canceled'), { code: 'ERR_CANCELED' })],
  ['is an AbortError without the reason', () => new DOMException('aborted', 'AbortError')],
  ['wraps an aggregate', (reason) => new Error('no mirror', { cause: new AggregateError([reason, reason]) })],
])("a library's error that %s", (_, error) => {
  test('ends moveOnAfter quietly, and is the cause of the error of failAfter', async () => {
    expect(await moveOnAfter(1, () => request(error))).toMatchObject({ cancelled: true })
    expect(await failureOf(failAfter(1, () => request(error)))).toMatchObject({
      code: 'DEADLINE_EXCEEDED',
      cause: expect.any(Error),
    })
  })

  test('passes an inner block, up to the one that was cancelled', async () => {
    const inner = () => failAfter(60_000, () => moveOnAfter(60_000, () => request(error)))
    expect(await moveOnAfter(1, inner)).toMatchObject({ cancelled: true })
  })

  test("does not stand beside a nursery's failure", async () => {
    const failing = openNursery(async (nursery) => {
      const begun = request(error)
      nursery.start(() => begun)
      throw new RangeError('boom')
    })
    expect(await failureOf(failing)).toBeInstanceOf(RangeError)
  })
})

test.each<[string, () => Error]>([
  ['no signal of the block was in use', () => new DOMException('aborted', 'AbortError')],
  [
    'a timeout has caused it',
    () => Object.assign(abortError(new DOMException('late', 'TimeoutError')), { signal: currentSignal() }),
  ],
])('an abort in a cancelled block stays a failure if %s', async (_, makeError) => {
  const failing = cancelScope((scope) => {
    scope.cancel()
    throw makeError()
  })
  expect(await failureOf(failing)).toMatchObject({ name: 'AbortError' })
})

test.each<[string, () => unknown]>([
  ['in a shield', () => shield(60_000, () => AbortSignal.abort().throwIfAborted())],
  [
    'that an error of its own wraps',
    () => Promise.reject(new Error('no refund', { cause: AbortSignal.abort().reason })),
  ],
])("a clean-up's own abort %s stays a failure", async (_, cleanUp) => {
  const failing = moveOnAfter(1, () => request(abortError).finally(cleanUp))
  expect(await failureOf(failing)).toBeInstanceOf(Error)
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
