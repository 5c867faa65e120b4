// Queries as a filter and a sort in plain JavaScript, and random ones to compare with.
import * as fc from 'fast-check'
import type { EntityQuery } from '../../../index.ts'
import type { Booking } from './support.ts'

const NAMES = ['tenant', 'status', 'at'] as const

const TEXTS = [
  '',
  ' ',
  'a',
  'A',
  'a\0',
  'a\0b',
  'a\x01',
  'a\x01\x02',
  'ab',
  "'; drop table entities; --",
  '%_\\',
  '"',
  '$1',
  '?',
]
const WIDE = [
  'é',
  'e\u0301',
  'ß',
  '\uD7FF',
  '\uD7FFd800',
  '\uE000',
  '\uFFFF',
  '😀',
  '\u{10FFFF}',
  'null',
  '1',
  'true',
  '-',
]
const HALVES = ['\uD800', '\uDC00', 'a\uD83D', '\uDE00\uD83D']
const NUMBERS = [
  0,
  -0,
  1,
  -1,
  0.1,
  -0.1,
  2,
  10,
  -10,
  1e21,
  5e-324,
  -5e-324,
  Number.MAX_VALUE,
  -Number.MAX_VALUE,
  2 ** 53,
]
const DATES = [0, 1, -1, 2, 1.8e12, 8.64e15, -8.64e15].map((time) => new Date(time))
/** Around the lengths at which an index of three fields, or of one, cuts a text. */
const LONG = [126, 383].flatMap((length) =>
  ['', '😀', '😀a', '😀b', 'z'.repeat(3_000)].map((end) => 'a'.repeat(length) + end),
)
const TYPES: readonly (readonly unknown[])[] = [[false, true], DATES, NUMBERS, [...TEXTS, ...WIDE, ...HALVES, ...LONG]]

const value = fc.oneof(fc.constant(null), ...TYPES.map((values) => fc.constantFrom(...values)))
const keyPart = fc.constantFrom(...TEXTS, ...WIDE, '/')
export const anyKey = fc.array(keyPart, { maxLength: 3 }).map((parts) => parts.join(''))
export const anyState = fc.record(
  { tenant: fc.constantFrom('a', 'b', 1, null), status: value, at: value },
  { requiredKeys: [] },
)

const bounds = fc
  .constantFrom(...TYPES)
  .chain((values) =>
    fc.dictionary(fc.constantFrom('gt', 'gte', 'lt', 'lte'), fc.constantFrom(...values), { minKeys: 1, maxKeys: 2 }),
  )
const list = fc.record({ in: fc.array(value, { maxLength: 25 }) })
const not = fc.record({ not: fc.oneof(value, fc.constantFrom('a', 'b'), fc.array(value, { maxLength: 25 })) })
const condition = fc.oneof(
  value,
  fc.constantFrom('a', 'b'),
  bounds,
  list,
  not,
  fc.tuple(fc.oneof(bounds, list), not).map(([a, b]) => ({ ...a, ...b })),
  fc.tuple(bounds, list).map(([a, b]) => ({ ...a, ...b })),
)
const byField = <T>(entry: fc.Arbitrary<T>, maxKeys: number) =>
  fc.dictionary(fc.constantFrom(...NAMES), entry, { maxKeys })

export const anyQuery: fc.Arbitrary<EntityQuery> = fc.record(
  {
    where: byField(condition, 2),
    orderBy: byField(fc.constantFrom('asc' as const, 'desc' as const), 3),
    prefix: fc.oneof(fc.constant(''), keyPart),
    after: fc.oneof(fc.constant(undefined), anyKey),
  },
  { requiredKeys: ['where', 'orderBy'] },
)

/** The keys that a query should yield, in order. */
export function expectedKeys(states: ReadonlyMap<string, Booking>, query: EntityQuery): string[] {
  const { prefix = '', after, where = {}, orderBy = {} } = query
  const order = Object.entries(orderBy).map(([name, direction]) => ({ name, sign: direction === 'desc' ? -1 : 1 }))
  const compareEntities = (a: string, b: string): number =>
    order.map(({ name, sign }) => sign * compare(states.get(a)![name], states.get(b)![name])).find(Boolean) ??
    (order.at(-1)?.sign ?? 1) * compare(a, b)
  return [...states.keys()]
    .filter((key) => key.startsWith(prefix) && (after === undefined || compare(key, after) > 0))
    .filter((key) => Object.entries(where).every(([name, wanted]) => meets(states.get(key)![name], wanted)))
    .toSorted(compareEntities)
}

function meets(stored: unknown, wanted: unknown): boolean {
  if (wanted === null || typeof wanted !== 'object' || wanted instanceof Date) return compare(stored, wanted) === 0
  return Object.entries(wanted).every(([operator, bound]) => {
    if (operator === 'in') return (bound as unknown[]).some((one) => compare(stored, one) === 0)
    if (operator === 'not') return [bound].flat().every((one) => compare(stored, one) !== 0)
    const sign = compare(stored, bound)
    return rankOf(stored) === rankOf(bound) && { gt: sign > 0, gte: sign >= 0, lt: sign < 0, lte: sign <= 0 }[operator]
  })
}

function rankOf(one: unknown): number {
  if (one === null || one === undefined) return 0
  return one instanceof Date ? 2 : { boolean: 1, number: 3, string: 4 }[typeof one as 'string']
}

function compare(a: unknown, b: unknown): number {
  if (rankOf(a) !== rankOf(b) || rankOf(a) === 0) return rankOf(a) - rankOf(b)
  const [x, y] = typeof a === 'string' ? [codePoints(a), codePoints(b as string)] : [Number(a), Number(b)]
  return x < y ? -1 : x > y ? 1 : 0
}

function codePoints(text: string): string {
  return Array.from(text, (character) => character.codePointAt(0)!.toString(16).padStart(6, '0')).join('')
}
