import { expect, test } from 'vitest'
import {
  type Attempt,
  nextAttempt,
  refusalSuggestsDeath,
  type Situation,
} from '../../../../node/network/routes/next-attempt.ts'

type History = Parameters<typeof nextAttempt>[0]
const NOW = 100_000
const closed = (kind: 'local' | 'dialled' | 'indirect', agoMs: number) => ({
  lastRoute: { kind, closedAt: NOW - agoMs },
})
const failed = (agoMs: number, isPartial = false, isAfterClose = false) => ({
  failure: { text: '', mayBeAlive: false, isPartial, isAfterClose, at: NOW - agoMs },
})
const history = (known: Partial<History>): History => ({ lastRoute: undefined, failure: undefined, ...known })
const CALL = { isCall: true }

test.each<[string, Partial<History>, Partial<Situation>, Attempt]>([
  ['a peer of this machine', closed('local', 0), CALL, 'dial'],
  ['any peer of a mesh on one machine', {}, { ...CALL, mayBeRemote: false }, 'dial'],
  ['a peer whose relay was the last root with a port', closed('indirect', 0), { ...CALL, mayBeRemote: false }, 'any'],
  ['a first call', {}, CALL, 'any'],
  ['a call in an overload', {}, { ...CALL, isOverloaded: true }, 'any'],
  ["discovery's first dial", {}, {}, 'connected'],
  ["discovery's later dial", failed(2_000), {}, 'any'],
  ["discovery's dial in an overload", failed(2_000), { isOverloaded: true }, 'one'],
  ["discovery's later dial of a suspect", failed(2_000), { isSuspect: true }, 'connected'],
  ['a call to a suspect', failed(2_000), { ...CALL, isSuspect: true }, 'any'],
  ['a peer that may have died', closed('dialled', 100), CALL, 'connected'],
  ['such a peer in an overload', closed('dialled', 100), { isOverloaded: true }, 'connected'],
  ['a peer that has long been away', closed('dialled', 31_000), CALL, 'any'],
  ['a call just after a whole search', failed(500), CALL, 'fail'],
  ['a call just after a partial search', failed(500, true), CALL, 'any'],
  ['a redial of a peer that may have died', { ...closed('dialled', 5_000), ...failed(4_000, true, true) }, {}, 'fail'],
  ['the same after a slow search', { ...closed('dialled', 40_000), ...failed(4_000, true, true) }, {}, 'fail'],
  ['a later redial of it', { ...closed('dialled', 7_000), ...failed(6_000, true, true) }, {}, 'connected'],
])('the next attempt for %s', (_, known, situation, attempt) => {
  const usual = { now: NOW, isCall: false, mayBeRemote: true, isOverloaded: false, isSuspect: false }
  expect(nextAttempt(history(known), { ...usual, ...situation })).toBe(attempt)
})

test.each<[string, Partial<History>, object, boolean]>([
  ['was never connected', {}, {}, false],
  ['was only relayed', closed('indirect', 0), {}, false],
  ['was dialled', closed('dialled', 60_000), {}, true],
  ['was dialled, but a relay still has it', closed('dialled', 0), { mayBeAlive: true }, false],
  ['has just closed, after a partial search', closed('dialled', 0), { isPartial: true, isAfterClose: true }, true],
  ['had just closed before a slow search', closed('dialled', 60_000), { isPartial: true, isAfterClose: true }, true],
  ['closed long ago, after a partial search', closed('dialled', 60_000), { isPartial: true }, false],
])('whether a refusal suggests the death of a peer that %s', (_, known, failure, isDeath) => {
  expect(refusalSuggestsDeath(history(known), { text: '', mayBeAlive: false, ...failure })).toBe(isDeath)
})
