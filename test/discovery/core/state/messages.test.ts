import { decode, encode } from 'msgpackr'
import { describe, expect, test } from 'vitest'
import { SPAN } from '../../../../discovery/core/registry/buckets.ts'
import type { Fact } from '../../../../discovery/core/registry/fact.ts'
import { coreLimits } from '../../../../discovery/core/registry/limits.ts'
import { encodeMessage } from '../../../../discovery/core/state/messages.ts'
import { BadMessage, parseMessage } from '../../../../discovery/core/state/parse-message.ts'
import type { Message } from '../../../../discovery/core/state/messages.ts'
import { unseal } from '../../../simulator/actor.ts'
import { pick, seeded } from '../../../simulator/rng.ts'
import { endFact, known, recordFact } from '../../support/core-harness.ts'
import { rollOf } from '../../support/election-harness.ts'

const token = { term: 3, inc: 1_700_000_000_000, peerId: 'a' }
const claim = { token, held: true }
const suspect: Fact = { kind: 'suspect', accusation: { peerId: 'c', inc: 7, rev: 2, by: 'a', age: 3 } }
const facts = [recordFact('a'), endFact('b', { age: 12, state: 'left' }), suspect]
const digest = { count: 2, sums: [4_000_000_000, 7] } as const
const roll = rollOf(['a', 'b', 'c'], { term: 2 ** 41, serial: 3 })
const [seat] = roll.seats
const closed = [{ id: 'b', ago: 30_000 }]

const news = { type: 'facts', facts: [], claim: null } as const
const ballot = { type: 'voted', term: 4, granted: false, seen: 9, claim: null } as const
const ack = { type: 'beaten', token: [1, 2, 'a'], beat: 1 }
const buckets = { type: 'buckets', level: 4, position: 0, sums: new Uint8Array(128), digest: [1, 2, 3], claim: null }
const state = { type: 'state', facts: [], claim: null, digest: [1, 2, 3], more: false, answer: false, until: 0 }

const messages: Message[] = [
  { type: 'facts', facts, claim },
  { type: 'facts', facts: [], claim: null },
  { type: 'sync', digest, claim },
  { type: 'buckets', level: 4, position: 0, sums: new Uint8Array(128).fill(7), digest, claim },
  { type: 'buckets', level: 11, position: 65_535, sums: new Uint8Array(8), digest, claim: null },
  { type: 'state', facts, claim: null, digest, more: true, answer: false, until: 9, differs: new Uint8Array(2) },
  { type: 'state', facts: [], claim, digest, more: false, answer: true, until: SPAN, differs: new Uint8Array(0) },
  { type: 'prevote', term: 4, inc: 5, claim: null },
  { type: 'vote', term: 4, inc: 5, claim: { token, held: false } },
  { type: 'prevoted', term: 4, granted: true, seen: 3, claim },
  { type: 'voted', term: 4, granted: false, seen: 9, claim: null },
  { type: 'beat', token, beat: 8 },
  { type: 'beaten', token, beat: 8 },
  { type: 'release', term: 4 },
  { ...news, roll, closed, isDismissed: true },
  { ...news, roll: { ...roll, isLone: true, isNamed: true, profile: 'wan', electorate: 'size:3' } },
  { type: 'sync', digest, claim, knows: { term: roll.term, serial: 3 } },
  { type: 'vote', term: 4, inc: 5, claim, round: 2, roll: { ...roll, isFounding: true }, founders: ['a', 'b'] },
  { ...ballot, round: 2, seat: 'a', isWriting: true, vouches: true, roll, closed },
  { type: 'beat', token, beat: 8, roll: { ...roll, before: rollOf(['d']).seats } },
  { type: 'beaten', token, beat: 8, seat: 'a', stored: { term: roll.term, serial: 3 }, voted: 4 },
  { type: 'books', token, grants: [], released: [], openIn: 12_000, clearIn: 3_000 },
  { type: 'facts', facts: [], claim: { ...claim, electorate: 'names:0123456789abcdef' } },
  { type: 'prevote', term: 4, inc: 5, electorate: 'size:3', claim: null },
  { type: 'beat', token, beat: 8, electorate: 'size:3' },
  { type: 'handover', token },
  { type: 'handover', token, electorate: 'size:3' },
  { type: 'rollcall', inc: 5, roll: null, settled: false, term: 2, electorate: 'size:3' },
  { type: 'roll', inc: 5, roll: null, settled: false, term: 0 },
  { type: 'roll', inc: 5, roll: ['a', 'b'], settled: true, term: 7, electorate: 'size:2' },
  { type: 'probe', seq: 9, digest },
  { type: 'ack', seq: 9, digest },
  { type: 'probeRequest', seq: 9, target: 'b' },
  { type: 'nack', seq: 9 },
  {
    type: 'claims',
    actor: 'a',
    life: 5,
    round: 6,
    profile: 'lan',
    wants: [
      { id: 1, name: 'crown', fence: undefined, waited: 20 },
      { id: 2, name: 'orb', fence: { ...token, serial: 4, offset: 9 }, waited: 0 },
    ],
  },
  {
    type: 'books',
    token,
    grants: [{ actor: 'a', life: 5, id: 2, name: 'orb', fence: { ...token, serial: 4, offset: 9 }, round: 3 }],
    released: [],
  },
  {
    type: 'granted',
    actor: 'a',
    life: 5,
    round: 6,
    profile: 'lan',
    arbiter: token,
    answers: [
      { id: 1, outcome: 'waits', holder: 'b' },
      { id: 2, outcome: 'held', fence: { ...token, serial: 4, offset: 9 } },
      { id: 3, outcome: 'lost', holder: null },
      { id: 4, outcome: 'full', limit: 'claimLine' },
    ],
  },
]

describe('a message', () => {
  test.each(messages.map((message) => [message.type, message] as const))('%s survives the wire', (_, message) => {
    expect(parseMessage(decode(encode(encodeMessage(message))), unseal)).toEqual(message)
  })

  test('keeps no part of the receive buffer alive', () => {
    const buffer = encode(encodeMessage({ type: 'facts', facts: [recordFact('a')], claim: null }))
    const parsed = parseMessage(decode(buffer), unseal)
    if (parsed.type !== 'facts' || parsed.facts[0]?.kind !== 'record') throw new Error('no record')
    expect(parsed.facts[0].known.signed.bytes.buffer.byteLength).toBe(known('a').signed.bytes.length)
  })

  test('that asks for a PreVote needs no leader claim, as the last release sends none', () => {
    expect(parseMessage({ type: 'prevote', term: 4, inc: 5 }, unseal)).toEqual({
      type: 'prevote',
      term: 4,
      inc: 5,
      claim: null,
    })
  })

  test('with unknown fields is read without them', () => {
    expect(parseMessage({ type: 'release', term: 1, later: true }, unseal)).toEqual({ type: 'release', term: 1 })
  })
})

describe('a bad message is refused by name', () => {
  const bad: [unknown, string][] = [
    [undefined, 'it is undefined, not an object'],
    [[], 'unknown type undefined'],
    [{}, 'unknown type undefined'],
    [{ type: 'x'.repeat(1_000) }, `unknown type '${'x'.repeat(64)}'`],
    [{ type: 'vote', term: -1, inc: 0 }, 'term is -1'],
    [{ type: 'vote', term: Number.NaN, inc: 0 }, 'term is NaN'],
    [{ type: 'vote', term: 1n, inc: 0 }, 'term is bigint'],
    [{ type: 'prevoted', term: 1, granted: 1, seen: 1, claim: null }, 'granted is 1'],
    [{ type: 'probe', seq: 1.5, digest: [0, 0, 0] }, 'seq is 1.5'],
    [{ type: 'probe', seq: 1, digest: '123' }, "digest is '123', not a list"],
    [{ type: 'ack', seq: 1, digest: [-1, 0, 0] }, 'digest.count is -1'],
    [{ type: 'ack', seq: 1, digest: [0, 2 ** 53, 0] }, 'digest.first is 9007199254740992'],
    [{ type: 'ack', seq: 1, digest: [0, 0] }, 'digest.second is undefined'],
    [{ type: 'probeRequest', seq: 1, target: 'x'.repeat(129) }, 'target has 129 characters'],
    [{ type: 'facts', facts: [['suspect', 'a', 1, 0, '', 0]] }, 'facts[0].by has 0 characters'],
    [{ type: 'facts', facts: {} }, 'facts is object'],
    [{ type: 'facts', facts: Array(coreLimits.pageFacts + 1).fill(null) }, 'facts has 4097 entries, not 0 to 4096'],
    [{ type: 'facts', facts: [['record', 'text', 'text']] }, "facts[0].bytes is 'text', not bytes"],
    [{ type: 'facts', facts: [['other']] }, "unknown kind 'other'"],
    [{ type: 'facts', facts: [['end', 'a', 1, 0, 'suspect', 'b', 0]] }, "facts[0].state is 'suspect'"],
    [{ type: 'facts', facts: [['end', 'a'.repeat(129), 1, 0, 'dead', 'b', 0]] }, 'facts[0].peerId has 129 characters'],
    [{ type: 'facts', facts: [['end', 'a', 1, 0, 'dead', 'b', -5]] }, 'age is -5'],
    [{ type: 'sync', digest: [1, 2], claim: null }, 'digest.second is undefined'],
    [{ type: 'sync', digest: [1, 2, 3], claim: [1, 2, 'a'] }, 'held is undefined'],
    [{ ...buckets, level: 12 }, 'level is 12, not an integer from 4 to 11'],
    [{ ...buckets, position: SPAN }, 'position is 65536, not an integer from 0 to 65535'],
    [{ ...buckets, sums: new Uint8Array(120) }, 'one sum for each bucket'],
    [{ ...buckets, position: 4_096 }, 'one sum for each bucket'],
    [{ ...buckets, sums: [1] }, 'sums is object, not bytes'],
    [{ ...state, until: SPAN + 1 }, 'until is 65537'],
    [{ ...state, differs: new Uint8Array(3) }, 'differs does not have one bit'],
    [{ ...state, differs: new Uint8Array(512) }, 'differs does not have one bit'],
    [{ type: 'beat', token: [1, 2, ''], beat: 1 }, 'token.peerId has 0 characters'],
    [{ ...news, roll: [] }, 'roll.term is missing'],
    [{ ...news, roll: { ...roll, serial: -1 } }, 'roll.serial is -1'],
    [{ ...news, roll: { ...roll, seats: [] } }, 'roll.seats has 0 entries'],
    [{ ...news, roll: { ...roll, before: [] } }, 'roll.before has 0 entries'],
    [{ ...news, roll: { ...roll, seats: Array(257).fill(seat) } }, 'roll.seats has 257 entries'],
    [{ ...news, roll: { ...roll, seats: [{ ...seat, id: '' }] } }, 'seats[0].id has 0 characters'],
    [{ ...news, roll: { ...roll, seats: [{ ...seat, at: Array(5).fill('/x') }] } }, 'seats[0].at has 5 entries'],
    [{ ...news, roll: { ...roll, profile: 'constructor' } }, "roll.profile is 'constructor'"],
    [{ ...news, roll, closed: [{ id: 'b', ago: -1 }] }, 'closed[0].ago is -1'],
    [{ ...news, isDismissed: 1 }, 'isDismissed is 1'],
    [{ type: 'sync', digest: [1, 2, 3], claim: null, knows: { term: 1 } }, 'knows.serial is missing'],
    [{ type: 'vote', term: 1, inc: 1, founders: Array(257).fill('a') }, 'founders has 257 entries'],
    [{ ...ballot, round: 0.5 }, 'round is 0.5'],
    [{ ...ballot, seat: 7 }, 'seat is 7'],
    [{ ...ballot, vouches: 'yes' }, "vouches is 'yes'"],
    [{ ...ack, stored: { term: Infinity, serial: 0 } }, 'stored.term is Infinity'],
    [{ ...ack, voted: -1 }, 'voted is -1'],
    [{ type: 'books', token: [1, 2, 'a'], grants: [], released: [], openIn: -1 }, 'openIn is -1'],
    [{ type: 'books', token: [1, 2, 'a'], grants: Array(2_501).fill([]) }, 'grants has 2501 entries, not 0 to 2500'],
    [
      { type: 'books', token: [1, 2, 'a'], grants: [['', 1, 1, 'x', [1, 2, 'a', 1]]] },
      'grants[0].actor has 0 characters',
    ],
    [{ type: 'claims', actor: '', life: 1, round: 1, profile: 'lan', wants: [] }, 'actor has 0 characters'],
    [{ type: 'claims', actor: 'a', life: 1, round: 1, profile: 'lan', wants: 3 }, 'wants is 3'],
    [
      { type: 'claims', actor: 'a', life: 1, round: 1, profile: 'lan', wants: Array(1_089).fill([1, 'x', null, 0]) },
      'wants has 1089 entries, not 0 to 1088',
    ],
    [
      { type: 'claims', actor: 'a', life: 1, round: 1, profile: 'lan', wants: [[1, '', null, 0]] },
      'wants[0].name has 0 characters',
    ],
    [
      { type: 'claims', actor: 'a', life: 1, round: 1, profile: 'lan', wants: [[1, 'x'.repeat(257), null, 0]] },
      '257 characters, not 1 to 256',
    ],
    [
      { type: 'claims', actor: 'a', life: 1, round: 1, profile: 'lan', wants: [[1, 'x', [1, 2, 'a'], 0]] },
      'serial is undefined',
    ],
    [
      { type: 'granted', actor: 'a', life: 1, round: 1, profile: 'lan', arbiter: [1, 2, 'a'], answers: [[1, 'mine']] },
      "unknown outcome 'mine'",
    ],
    [
      {
        type: 'granted',
        actor: 'a',
        life: 1,
        round: 1,
        profile: 'lan',
        arbiter: [1, 2, 'a'],
        answers: [[1, 'full', 'x']],
      },
      "answers[0].limit is 'x'",
    ],
  ]

  test.each(bad)('%o', (value, message) => {
    expect(() => parseMessage(value, unseal)).toThrow(BadMessage)
    expect(() => parseMessage(value, unseal)).toThrow(message)
  })

  test('an age above the limit is clamped', () => {
    const fact = ['end', 'a', 1, 0, 'dead', 'b', Number.MAX_SAFE_INTEGER]
    expect(parseMessage({ type: 'facts', facts: [fact] }, unseal)).toMatchObject({
      facts: [{ end: { age: coreLimits.age } }],
    })
  })

  test('one bad record spoils the whole message', () => {
    const facts = [recordFact('a'), recordFact('bad'), recordFact('b')]
    const open: typeof unseal = (signed) => {
      const record = unseal(signed)
      if (record.peerId === 'bad') throw new Error('forged')
      return record
    }
    expect(() => parseMessage(encodeMessage({ type: 'facts', facts, claim: null }), open)).toThrow('forged')
  })

  test('a message that was damaged parses to a valid one or throws BadMessage, nothing else (3,000 seeds)', () => {
    for (let seed = 1; seed <= 3_000; seed++) {
      const rng = seeded(seed)
      const value = damage(encodeMessage(pick(rng, messages) ?? { type: 'release', term: 1 }), rng)
      expect(failureOf(value), `seed ${seed}`).toBeOneOf([undefined, BadMessage])
    }
  })
})

/** The class of what parsing throws, if it does. */
function failureOf(value: unknown): unknown {
  try {
    encodeMessage(parseMessage(value, () => known('a').record))
    return undefined
  } catch (error) {
    return error instanceof Error ? error.constructor : error
  }
}

/** Replaces a random part of a value by something else. */
function damage(value: unknown, rng: () => number): unknown {
  if (rng() < 0.2 || typeof value !== 'object' || value === null || value instanceof Uint8Array) {
    return pick(rng, [null, undefined, -1, 2 ** 60, '', 'x', [], {}, true, Number.NaN, new Uint8Array(3), 1n, () => 1])
  }
  if (Array.isArray(value)) {
    const at = Math.floor(rng() * value.length)
    return value.map((item, index) => (index === at ? damage(item, rng) : (item as unknown)))
  }
  const entries = Object.entries(value)
  const at = Math.floor(rng() * entries.length)
  return Object.fromEntries(entries.map(([key, item], index) => [key, index === at ? damage(item, rng) : item]))
}
