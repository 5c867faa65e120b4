import { expect, test } from 'vitest'
import { ActorDied, GreenroomError, LimitExceeded, NotExposed, RemoteActorError } from '../../index.ts'
import { StoreFailed } from '../../store.ts'
import { afterError, afterProgress, FIRST_ATTEMPT } from '../../web/retry-state.ts'

const replica = { name: 'carts', id: 'peer' }
const remote = (cause: Error) => new RemoteActorError(replica, [replica.name], cause, '')
const ERRORS = {
  'a lost connection': new ActorDied(replica, 'it was cut'),
  'a refused dial': new ActorDied(replica, 'it was not reached', { mayHaveRun: false }),
  'no member': new GreenroomError('NO_MEMBER', 'none'),
  'an outage': remote(new StoreFailed('down', { isTransient: true })),
  'a broken store': remote(new StoreFailed('damaged')),
  'a limit': new LimitExceeded('MAX_WATCHES', 'too many'),
  "the function's error": remote(new Error('declined')),
}

test.each([
  // The error, its place, and what follows in a call and in a watch that has worked.
  ['a lost connection', 'gateway', 'may have run', 'goes on'],
  ['a lost connection', 'member', 'may have run', 'goes on'],
  ['a lost connection', 'directory', 'has not run', 'goes on'],
  ['a refused dial', 'gateway', 'has not run', 'goes on'],
  ['a refused dial', 'member', 'has not run', 'goes on'],
  ['no member', 'gateway', 'has not run', 'goes on'],
  ['no member', 'directory', 'has not run', 'goes on'],
  ['an outage', 'gateway', 'may have run', 'goes on'],
  ['an outage', 'member', 'fails', 'fails'],
  ['a broken store', 'gateway', 'fails', 'goes on'],
  ['a limit', 'gateway', 'fails', 'goes on'],
  ['a limit', 'directory', 'fails', 'fails'],
  ["the function's error", 'gateway', 'fails', 'fails'],
  ["the function's error", 'member', 'fails', 'fails'],
] as const)('after %s at the %s, a call %s and a watch %s', (name, at, ofCall, ofWatch) => {
  const failure = { at, error: ERRORS[name], peerId: replica.id }
  const call = afterError(FIRST_ATTEMPT, failure, 0)
  const watch = afterError(afterProgress(FIRST_ATTEMPT), failure, 0)
  expect(call?.mayHaveRun).toBe({ 'may have run': true, 'has not run': false, fails: undefined }[ofCall])
  expect(watch === undefined ? 'fails' : 'goes on').toBe(ofWatch)
})

test('a call waits 10 s for a first member, and longer only if it may have run', () => {
  const failure = { at: 'gateway', error: ERRORS['no member'] } as const
  const waiting = afterError(FIRST_ATTEMPT, failure, 500)!
  expect(afterError(waiting, failure, 10_500)).toEqual(waiting)
  expect(afterError(waiting, failure, 10_501)).toBeUndefined()
  expect(afterError({ ...waiting, mayHaveRun: true }, failure, 10_501)).toBeDefined()
})

test('a member that lacks the function is remembered with its refusal', () => {
  const error = new NotExposed('cart#add', 'it has no such function')
  const next = afterError(FIRST_ATTEMPT, { at: 'member', error, peerId: replica.id }, 0)
  expect(next?.refusals).toEqual(new Map([[replica.id, error]]))
  expect(FIRST_ATTEMPT.refusals.size).toBe(0)
})
