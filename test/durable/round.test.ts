import { expect, test } from 'vitest'
import { afterError, afterReply } from '../../durable/client/round.ts'
import { ActorDied } from '../../node/errors/errors.ts'

const FRESH = { number: 3, isRepeat: false }
const REPEAT = { number: 3, isRepeat: true }
const NEXT = { number: 4, isRepeat: false }

test.each([
  ['SPENT', FRESH, 'retry', NEXT],
  ['SPENT', REPEAT, 'retry', NEXT],
  ['STALE', FRESH, 'backOff', FRESH],
  ['STALE', REPEAT, 'backOff', REPEAT],
  ['EXPIRED', FRESH, 'backOff', FRESH],
  ['EXPIRED', REPEAT, 'fail', REPEAT],
  ['UNAVAILABLE', FRESH, 'failOver', REPEAT],
  ['UNAVAILABLE', REPEAT, 'failOver', REPEAT],
  ['STORE_FAILED', FRESH, 'failOver', REPEAT],
  ['STORE_FAILED', REPEAT, 'failOver', REPEAT],
] as const)('the reply %s in round %j leads to %s in round %j', (code, before, action, round) => {
  expect(afterReply(before, { code, message: '' })).toEqual({ action, round })
})

test.each(['OUT_OF_ORDER', 'CLOSED', 'NOT_ALLOWED', 'STORE_MISMATCH', 'STATE_TOO_NEW', undefined] as const)(
  'the reply %s leaves the round as it is',
  (code) => {
    for (const round of [FRESH, REPEAT])
      expect(afterReply(round, code && { code, message: '' })).toEqual({ action: 'failOver', round })
  },
)

test.each([
  [false, FRESH, FRESH],
  [false, REPEAT, REPEAT],
  [true, FRESH, REPEAT],
  [true, REPEAT, REPEAT],
])('a lost replica with mayHaveRun %s turns round %j into %j', (mayHaveRun, before, after) => {
  const error = new ActorDied({ name: 'replica', id: 'peer' }, 'it was lost', { mayHaveRun })
  expect(afterError(before, error)).toEqual(after)
})
