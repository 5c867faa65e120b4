import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { InvalidArgument } from '../../../index.ts'
import { decide, type Principal, refusal } from '../../../rpc/access/decide.ts'
import { FRAME_NEEDS, type Need } from '../../../rpc/access/needs.ts'
import { isRights, parseRights } from '../../../rpc/access/rights.ts'
import { PING } from '../../../rpc/builtins.ts'
import { Builtins } from '../../../rpc/functions/builtins.ts'
import { BUILTINS } from '../../../startup/features.ts'
import * as protocol from '../../../rpc/wire/protocol.ts'

test.each([
  [' Call  shop#price ', ['call shop#price']],
  ["'call @acme/shop/api#*', 'see',", ['call @acme/shop/api#*', 'see']],
  ['observe\r\npublish a,b', ['see', 'logs', 'publish a,b']],
  ['subscribe orders, prices, see', ['subscribe orders', 'subscribe prices', 'see']],
  ['call shop#a, shop#b', ['call shop#a', 'call shop#b']],
  ['publish "a, b", c', ['publish a, b', 'publish c']],
  [['subscribe a, b'], ['subscribe a, b']],
  ['call shop#price,call shop#*', ['call shop#*']],
  ['subscribe cafe\u0301', ['subscribe caf\u00e9']],
])('reads the rights %j', (text, rights) => {
  expect(parseRights(text)).toEqual(rights)
})

test.each([
  ['', 'at least one right'],
  ['kill', 'level, end'],
  ['call', 'quote both words'],
  ['call shop', 'name one function'],
  ['call shop#a,shop#b', 'name one function'],
  ['call *#price', 'may only come last'],
  ['end till', 'takes no target'],
  ['call greenroom#kill', 'built-in'],
  [7, 'must be rights'],
])('explains why %j is not a right', (text, advice) => {
  expect(() => parseRights(text)).toThrow(advice)
})

test('any text gives canonical rights or InvalidArgument', async () => {
  const unit = fc.constantFrom(
    'call ',
    'publish ',
    'see',
    'all',
    'a',
    '#',
    '*',
    ',',
    ' ',
    '\n',
    "'",
    '\ud800',
    '\u0301',
  )
  const isHandled = (verb: string, text: string): boolean => {
    try {
      return isRights(parseRights(verb + text))
    } catch (error) {
      return error instanceof InvalidArgument
    }
  }
  const texts = await fc.sample(fc.tuple(unit, fc.string({ unit, maxLength: 6 })), { seed: 29, numRuns: 2_000 })
  expect(texts.filter((parts) => !isHandled(...parts))).toEqual([])
})

function typesKnownTo(parse: (frame: unknown) => unknown): number[] {
  return Array.from({ length: 256 }, (_, type) => type).filter((type) => {
    try {
      return parse([type, 1]) !== undefined
    } catch (error) {
      return !String(error).includes('unknown to this version')
    }
  })
}

test('every frame type has a right, or belongs to a call that was checked', () => {
  const { RESULT, FAILURE, LARGE_OUTCOME, REFUSAL, KINSHIP_BACK } = protocol
  const { HELLO, ITEM, CREDIT, END, STARTED, PIECE, BROKEN, ITEMS, PING, PONG, RECLAIM, RETURN } = protocol
  // EXTEND travels as a CANCEL.
  const needing = Object.keys(FRAME_NEEDS).filter((type) => type !== protocol.EXTEND)
  expect(typesKnownTo(protocol.parseRequest)).toEqual([protocol.CALL, ...needing.map(Number)])
  expect(typesKnownTo(protocol.parseReply)).toEqual([PING, PONG, RESULT, FAILURE, LARGE_OUTCOME, REFUSAL, KINSHIP_BACK])
  expect(typesKnownTo(protocol.parseStreamFrame)).toEqual([
    HELLO,
    ITEM,
    CREDIT,
    END,
    STARTED,
    PIECE,
    BROKEN,
    ITEMS,
    PING,
    PONG,
    RECLAIM,
    RETURN,
  ])
})

test('no built-in but ping is open to a guest, and none to a member through invoke', () => {
  const builtins = Builtins.serving(BUILTINS, new Promise(() => {}))
  const openTo = (role: Principal['role'], needsOf: (id: string) => Need[]): string[] =>
    [PING, ...BUILTINS]
      .filter(({ id }) => needsOf(id).every((need) => decide({ role, permits: [] }, need, 0).allowed))
      .map(({ name }) => name)
  expect(openTo('guest', (id) => builtins.needsOf(id, [['x']]))).toEqual(['ping'])
  expect(openTo('member', (id) => builtins.needsOf('greenroom#call', [id, 'me', ['x']]))).toEqual([])
})

test('a refusal says when the nearest grant expired', () => {
  const decision = decide({ role: 'member', permits: [{ id: 'g', can: ['end'], expires: 0 }] }, 'end', 0)
  expect(refusal('end', decision, (right) => `ask for ${right}`).message).toBe(
    "the right 'end' is missing (grant g expired at 1970-01-01T00:00:00.000Z): ask for 'end'",
  )
})
