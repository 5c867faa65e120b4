// The parts of a query that SQLite and PostgreSQL share. Values are always parameters.
import { hash } from 'node:crypto'
import { isSharedIndex } from './index-use.ts'
import type { FieldCondition, StoreFilter, StoreQuery, TextRange } from './store-queries.ts'
import { narrowed, textAfter } from './text-order.ts'

/** Contains the text of every value. */
const ALL_VALUES: TextRange = { from: '', to: '~' }

/** The words of one database, for one statement. */
export interface Dialect {
  readonly path: string
  field(name: string): string
  /** Adds a parameter, and returns its placeholder. It is called in the order of the statement's text. */
  bind(value: string): string
  isAnyOf(expression: string, values: readonly string[]): string
}

export type Selection = StoreFilter & Partial<Pick<StoreQuery, 'order' | 'after' | 'maxScanned'>>

/** The conditions on paths and values. The caller adds the one on the version. */
export function conditionsSql(given: Selection, dialect: Dialect): string {
  const selection = withCursorAsBound(given)
  const { where, not = [], order = [], after } = selection
  const conditions = [inRange(dialect.path, selection, dialect), ...where.map((one) => conditionSql(one, dialect))]
  conditions.push(...not.map((one) => `not (${conditionSql(one, dialect)})`))
  if (after !== undefined && order.length > 0) conditions.push(followsSql(order, after, dialect))
  return conditions.join(' and ')
}

/** Only the condition on paths. */
export function pathsSql(selection: Selection, dialect: Dialect): string {
  return inRange(dialect.path, withCursorAsBound(selection), dialect)
}

export function orderSql(order: StoreQuery['order'], dialect: Dialect): string {
  return columnsOf(order, dialect)
    .map(({ expression, isDescending }) => (isDescending ? `${expression} desc` : expression))
    .join(', ')
}

/** The kind after which an index is named. The name for shared indexes has a space, which no real kind has. */
export function ownerOf(kind: string, index: readonly string[]): string {
  return isSharedIndex(index) ? 'all kinds' : kind
}

/** Eight characters that stand for a kind, or for one of its indexes, in names. */
export function tagOf(kind: string, index: readonly string[] = []): string {
  return hash('sha256', JSON.stringify([kind, ...index])).slice(0, 8)
}

/** An index's name ends with the tags of its kind and of its fields, and fits PostgreSQL's 63 bytes. */
export function indexName(kind: string, index: readonly string[], suffix: string = ''): string {
  const words = unreserved([kind, ...index].join('_').replaceAll(/\W/g, '_'))
  return `${words.slice(0, 45 - suffix.length)}_${tagOf(kind)}_${tagOf(kind, index)}${suffix}`
}

export function viewName(kind: string): string {
  const name = unreserved(`${kind}_fields`)
  return name.length <= 63 ? name : `${name.slice(0, 47)}_${tagOf(kind)}_fields`
}

/** SQLite keeps these names for itself. */
function unreserved(name: string): string {
  return /^sqlite_/i.test(name) ? `_${name}` : name
}

/** The name of a view's column that is no field. A field of that name keeps it. */
export function ownColumn(name: string, fields: readonly { readonly name: string }[]): string {
  return fields.some((field) => field.name.toLowerCase() === name) ? ownColumn(`_${name}`, fields) : name
}

export function quoteName(name: string): string {
  return `"${name.replaceAll('"', '""')}"`
}

/** For the names of kinds and fields, which have no backslash. */
export function quoteText(text: string): string {
  return `'${text.replaceAll("'", "''")}'`
}

/** An index uses only one bound at each end, so the cursor must be part of the range to skip the earlier pages. */
export function withCursorAsBound(selection: Selection): Selection {
  const { where, order: [first] = [], after } = selection
  if (after === undefined) return selection
  if (first === undefined) return { ...selection, ...narrowed(selection, { from: textAfter(after.path) }) }
  const { field, isDescending } = first
  const value = after.values[field]!
  const bounds = isDescending ? { to: textAfter(value) } : { from: value }
  const own = where.find((condition) => condition.field === field)
  if (own !== undefined && 'in' in own) return selection
  return {
    ...selection,
    where: [...where.filter((one) => one !== own), { field, ...narrowed(own ?? ALL_VALUES, bounds) }],
  }
}

function conditionSql(condition: FieldCondition, dialect: Dialect): string {
  const expression = dialect.field(condition.field)
  if (!('in' in condition)) return inRange(expression, condition, dialect)
  // Only an equality lets an index give the order of its later fields.
  if (condition.in.length === 1) return `${expression} = ${dialect.bind(condition.in[0]!)}`
  return dialect.isAnyOf(expression, condition.in)
}

function inRange(expression: string, { from, to }: TextRange, dialect: Dialect): string {
  return `${expression} >= ${dialect.bind(from)} and ${expression} < ${dialect.bind(to)}`
}

function followsSql(order: StoreQuery['order'], after: NonNullable<StoreQuery['after']>, dialect: Dialect): string {
  const columns = columnsOf(order, dialect)
  const values = [...order.map(({ field }) => after.values[field]!), after.path]
  const from = (at: number): string => {
    const { expression, isDescending } = columns[at]!
    const operator = isDescending ? '<' : '>'
    const rest = columns.slice(at)
    if (rest.every((column) => column.isDescending === isDescending)) {
      const placeholders = values.slice(at).map((value) => dialect.bind(value))
      return `(${rest.map((column) => column.expression).join(', ')}) ${operator} (${placeholders.join(', ')})`
    }
    const isBeyond = `${expression} ${operator} ${dialect.bind(values[at]!)}`
    return `(${isBeyond} or ${expression} = ${dialect.bind(values[at]!)} and ${from(at + 1)})`
  }
  return from(0)
}

function columnsOf(order: StoreQuery['order'], dialect: Dialect): { expression: string; isDescending: boolean }[] {
  const fields = order.map(({ field, isDescending }) => ({ expression: dialect.field(field), isDescending }))
  return [...fields, { expression: dialect.path, isDescending: order.at(-1)?.isDescending ?? false }]
}
