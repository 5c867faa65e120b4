// Checks the options of a query, and turns them into the store's terms.
import { InvalidArgument } from '../../node/errors/errors.ts'
import { showGiven } from '../../node/input/read-options.ts'
import type { EntityQuery } from '../kind/query-types.ts'
import { pathOf } from '../store/format.ts'
import type { Position } from '../store/match-rows.ts'
import type { FieldCondition, StoreQuery, TextRange } from '../store/store-queries.ts'
import { narrowed, prefixRange, textAfter } from '../store/text-order.ts'
import { readCursor } from './cursor.ts'
import { fieldText, NULL_TEXT, rangeOfType } from './field-text.ts'
import { MAX_FIELDS } from './kind-fields.ts'

/** The values of one `in` or `not`. @limit Entities */
const MAX_IN_VALUES = 10_000

const BOUNDS: Readonly<Record<string, (text: string) => Partial<TextRange>>> = {
  gt: (text) => ({ from: textAfter(text) }),
  gte: (text) => ({ from: text }),
  lt: (text) => ({ to: text }),
  lte: (text) => ({ to: textAfter(text) }),
}

/** A checked query. Its range is that of `prefix` and `afterPath`. */
export interface Query extends Pick<
  StoreQuery,
  'kind' | 'from' | 'to' | 'where' | 'not' | 'order' | 'acceptsAnyVersion'
> {
  /** Both include the kind. */
  readonly prefix: string
  readonly afterPath: string | undefined
  /** From the cursor. */
  readonly after: Position | undefined
}

/** Checks a query's form, but not whether the kind has its fields. @throws InvalidArgument */
export function readQuery(kind: string, options: EntityQuery): Query {
  const prefix = pathOf(kind, options.prefix ?? '')
  const afterPath = options.after === undefined ? undefined : pathOf(kind, options.after)
  const range = narrowed(prefixRange(prefix), afterPath === undefined ? {} : { from: textAfter(afterPath) })
  const entries = entriesOf(options.where, 'where')
  const where = entries.flatMap(([field, given]) => readConditions(field, given))
  const not = entries.flatMap(([field, given]) => readNot(field, given))
  const order = entriesOf(options.orderBy, 'orderBy').map(([field, given]) => readDirection(field, given))
  const after = options.cursor ? readCursor(options.cursor, kind, order) : undefined
  return { kind, prefix, afterPath, ...range, where, ...(not.length > 0 && { not }), order, after }
}

/** The names of the fields that a query filters or sorts by. */
export function usedFields({ where, not = [], order }: Pick<Query, 'where' | 'not' | 'order'>): string[] {
  return [...where, ...not, ...order].map(({ field }) => field)
}

function entriesOf(given: unknown, path: string): [string, unknown][] {
  if (given === undefined) return []
  if (!isPlainObject(given))
    throw new InvalidArgument(`${path} must be an object with an entry for each field, got ${showGiven(given)}`)
  const entries = Object.entries(given)
  if (entries.length <= MAX_FIELDS) return entries
  throw new InvalidArgument(`${path} names ${entries.length} fields, and a kind has at most ${MAX_FIELDS}`)
}

function readConditions(field: string, given: unknown): FieldCondition[] {
  const path = `where.${field}`
  if (Array.isArray(given))
    throw new InvalidArgument(`${path} is a list: write { in: [...] } to match any of its values`)
  if (!isPlainObject(given)) return [{ field, in: [readValue(given, path)] }]
  const bounds = Object.entries(given).filter(([operator]) => operator !== 'in' && operator !== 'not')
  if (Object.keys(given).length === 0) throw new InvalidArgument(`${path} has no comparison: give one, or leave it out`)
  return [
    ...('in' in given ? [{ field, in: readList(given['in'], `${path}.in`) }] : []),
    ...(bounds.length > 0 ? [{ field, ...readRange(bounds, path) }] : []),
  ]
}

function readNot(field: string, given: unknown): FieldCondition[] {
  if (!isPlainObject(given) || !('not' in given)) return []
  const { not } = given
  const path = `where.${field}.not`
  if (isPlainObject(not))
    throw new InvalidArgument(
      `${path} takes no comparison: give a value, null or a list, as in { not: ['paid', 'void'] }`,
    )
  return [{ field, in: Array.isArray(not) ? readList(not, path) : [readValue(not, path)] }]
}

function readList(given: unknown, path: string): string[] {
  if (!Array.isArray(given)) throw new InvalidArgument(`${path} must be a list, got ${showGiven(given)}`)
  if (given.length > MAX_IN_VALUES)
    throw new InvalidArgument(
      `${path} has ${given.length} values, and at most ${MAX_IN_VALUES} are allowed: split the query`,
    )
  return [...new Set(Array.from(given, (value, at) => readValue(value, `${path}[${at}]`)))]
}

function readRange(bounds: readonly [string, unknown][], path: string): TextRange {
  const texts = bounds.map(([operator, value]) => readBound(operator, value, path))
  if (new Set(texts.map((text) => text[0])).size > 1)
    throw new InvalidArgument(
      `the bounds of ${path} have different types, so nothing can match: give both the field's type`,
    )
  return bounds.reduce(
    (range, [operator], at) => narrowed(range, BOUNDS[operator]!(texts[at]!)),
    rangeOfType(texts[0]!),
  )
}

function readBound(operator: string, value: unknown, path: string): string {
  if (!Object.hasOwn(BOUNDS, operator) && /^where\.not$/i.test(path))
    throw new InvalidArgument("'not' goes inside a field, as in { status: { not: 'paid' } }")
  if (!Object.hasOwn(BOUNDS, operator))
    throw new InvalidArgument(
      `${showGiven(operator)} is no comparison of ${path}: use a value, or gt, gte, lt, lte, in or not`,
    )
  const text = readValue(value, `${path}.${operator}`)
  if (text !== NULL_TEXT) return text
  throw new InvalidArgument(`${path}.${operator} is null, which nothing is above or below: leave it out`)
}

function readValue(value: unknown, path: string): string {
  if (value !== undefined) return fieldText(value, path)
  throw new InvalidArgument(
    `${path} is undefined: leave it out to match any value, or give null to match a missing one`,
  )
}

function readDirection(field: string, given: unknown): Query['order'][number] {
  const word = typeof given === 'string' ? given.toLowerCase() : given
  if (word === 'asc' || word === 'desc') return { field, isDescending: word === 'desc' }
  throw new InvalidArgument(`orderBy.${field} must be 'asc' or 'desc', got ${showGiven(given)}`)
}

/** Dates and Temporal values have tags of their own. */
function isPlainObject(value: unknown): value is Record<string, unknown> {
  return Object.prototype.toString.call(value) === '[object Object]' && !(Symbol.iterator in (value as object))
}
