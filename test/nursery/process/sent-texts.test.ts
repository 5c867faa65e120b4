import { expect, test } from 'vitest'
import { ActorDied, describeDeath, InvalidArgument, type RemoteActorError } from '../../../node/errors/errors.ts'
import { hasWhyCode, toCancelled, whyOf } from '../../../node/errors/why-code.ts'
import { CancelScope } from '../../../node/scopes/cancel-scope.ts'
import { parseHostFrame, parseOwnerFrame, END, TOLD } from '../../../nursery/placement/spawn-protocol.ts'
import { isMissingCode, missingNamespace } from '../../../nursery/process/missing-code.ts'
import { decodeFailure, encodeFailure } from '../../../rpc/codec/error-codec.ts'
import { cancelForCut, reportsCut } from '../../../rpc/streams/stream-cut.ts'

const PEER = { name: 'shop', id: 'abcd1234' }

const sent = (error: Error): RemoteActorError => decodeFailure(encodeFailure(error, PEER, false))

// The last release decides by these sentences, so each is written out here.
test.each([
  ['drained', 'x', 'it was drained: x', 'it was drained after SIGTERM'],
  ['hostLeaves', '(ada: x)', 'its host is leaving (ada: x)', 'its owner is gone'],
  ['orphaned', '', 'it is gone', 'it is gone for lunch'],
  ['streamCut', '', 'a stream of the call was cut', 'the stream was cut'],
] as const)('%s is told by its code, and without a code by its sentence', (whyCode, details, why, other) => {
  expect(whyOf(whyCode, details)).toEqual({ why, whyCode })
  const reasons = [{ why: other, whyCode }, { why }, { why, whyCode: 'another' }, { why: other }]
  expect(reasons.map((reason) => hasWhyCode(reason, whyCode))).toEqual([true, true, false, false])
})

test('the frames between an owner and a host keep the code', () => {
  const why = { why: 'x', whyCode: 'orphaned' }
  expect(parseOwnerFrame([END, 'ada', 'x', false, null, 'orphaned'])).toMatchObject(why)
  for (const type of ['cancelled', 'givenUp'])
    expect(parseHostFrame([TOLD, 1, { type, by: 'ada', ...why }])).toMatchObject({ event: why })
})

test("a call's failure keeps the code of a cut stream", () => {
  expect(reportsCut(sent(cancelForCut(new CancelScope(), PEER.id, new Error('reset'))), PEER)).toBe(true)
  expect(reportsCut(sent(toCancelled({ by: 'ada', why: 'reworded', whyCode: 'streamCut' })), PEER)).toBe(true)
})

test('a missing namespace is told by its mark, and without one by its message', () => {
  const error = missingNamespace("'shop'")
  expect(error.message).toBe("it does not expose 'shop'")
  const errors = [new InvalidArgument(error.message), Object.assign(error, { message: 'reworded' }), new Error('x')]
  expect(errors.map((one) => isMissingCode(sent(one).cause as Error))).toEqual([true, true, false])
})

test('how an actor has died is read from its message', () => {
  const death = new ActorDied(PEER, 'x')
  expect(death.message).toBe('shop (abcd1234) died: x')
  expect(describeDeath(death, 'shop')).toBe('x')
})
