// Released builds send these texts, and decide by them. So each is written out here.
import { expect, test } from 'vitest'
import { ActorDied, Cancelled, describeDeath, RemoteActorError } from '../../../node/errors/errors.ts'
import { CancelScope } from '../../../node/scopes/cancel-scope.ts'
import { isMissingCode, missingNamespace } from '../../../nursery/process/missing-code.ts'
import { isOrphaned, orphanedBy } from '../../../nursery/process/orphaned.ts'
import {
  isDrained,
  isEndedBySigterm,
  isHostLeaving,
  killedBy,
  whyDrained,
  whyHostLeaves,
} from '../../../nursery/process/planned-stop.ts'
import { cancelForCut, reportsCut } from '../../../rpc/streams/stream-cut.ts'

const PEER = { name: 'shop', id: 'abcd1234' }

test('a drain is told by its reason', () => {
  expect(whyDrained('x')).toBe('it was drained: x')
  expect([whyDrained('x'), 'it was drained after SIGTERM'].map(isDrained)).toEqual([true, false])
})

test('a host that leaves is told by its reason, also in the words of 0.1.0', () => {
  const why = whyHostLeaves({ by: 'ada', why: 'x' })
  expect(why).toBe('its host is leaving (ada: x)')
  expect([why, 'its host leaves (ada: x)', 'its owner is gone'].map(isHostLeaving)).toEqual([true, true, false])
})

test('an end by SIGTERM is told by the text of the exit', () => {
  expect(killedBy('SIGTERM')).toBe('was killed by SIGTERM')
  expect([killedBy('SIGTERM'), killedBy('SIGKILL')].map(isEndedBySigterm)).toEqual([true, false])
})

test('an orphan is told by its reason', () => {
  expect(orphanedBy('the parent').why).toBe('it is gone')
  expect([orphanedBy('an ancestor'), new Cancelled('the parent', 'x')].map(isOrphaned)).toEqual([true, false])
})

test('a missing namespace is told by its message', () => {
  expect(missingNamespace("'shop'").message).toBe("it does not expose 'shop'")
  expect([missingNamespace("'shop'"), new Error('x')].map(isMissingCode)).toEqual([true, false])
})

test('a cut stream is told by the reason of its cancel', () => {
  const reason = cancelForCut(new CancelScope(), PEER.id, new Error('reset'))
  expect(reason.why).toBe('a stream of the call was cut')
  expect(reportsCut(new RemoteActorError(PEER, [], reason, ''), PEER)).toBe(true)
})

test('how an actor has died is read from its message', () => {
  const death = new ActorDied(PEER, 'x')
  expect(death.message).toBe('shop (abcd1234) died: x')
  expect(describeDeath(death, 'shop')).toBe('x')
})
