import { expect, test } from 'vitest'
import { checkLevelMs, checkLogLevel } from '../../../node/actor/log.ts'
import { checkActorName } from '../../../node/input/actor-name.ts'
import { showGiven } from '../../../node/input/read-options.ts'

const TOO_LARGE = 'a value that is too large to show'
const huge = 1n << 100_000n

test.each<[string, unknown]>([
  ['a bigint', huge],
  ['a negative bigint', -huge],
  ['a boxed bigint', Object(huge)],
  ['a bigint in a list', [1, huge]],
  ['a boxed bigint in an object', { a: Object(huge) as unknown }],
  ["a map's key", new Map([[huge, 1]])],
  ["a set's member", new Set([huge])],
  ["an error's cause", new Error('no', { cause: huge })],
  ['a boxed string', Object('x'.repeat(5_000))],
  ['an object with many keys', Object.fromEntries(Array.from({ length: 5_000 }, (_, i) => [`k${i}`, i]))],
])('a refused value is not turned into text if it is large: %s', (_, value) => {
  expect(showGiven(value)).toBe(TOO_LARGE)
})

test('a refused value is shown if that is quick, and its getters do not run', () => {
  const withGetter = {
    get a(): never {
      throw new Error('the getter ran')
    },
  }
  expect([12n, [1, 'a'], { a: [huge] }, withGetter].map(showGiven)).toEqual([
    '12n',
    "[ 1, 'a' ]",
    '{ a: [Array] }',
    '{ a: [Getter] }',
  ])
  expect(showGiven('x'.repeat(5_000))).toMatch(/^'x{80}'/)
  expect(showGiven(Buffer.alloc(5_000))).toMatch(/^<Buffer 00 /)
})

test.each([checkLogLevel, checkLevelMs, checkActorName])("$name refuses a peer's large value briefly", (check) => {
  expect(() => check(huge as never)).toThrow(TOO_LARGE)
  expect(() => check('x'.repeat(5_000) as never)).toThrow(/^.{1,300}$/)
})
