// Reads filters as people type them in the command and the dashboard, such as `status=unpaid, cents>=500`.
import { InvalidArgument } from '../../node/errors/errors.ts'
import { showGiven } from '../../node/input/read-options.ts'
import type { FieldComparison, FieldValue } from '../kind/query-types.ts'
import type { FieldLayout } from '../store/store-queries.ts'
import { type Filter, splitFilters } from './split-filters.ts'

type Layout = Pick<FieldLayout, 'kind' | 'fields'>
type Field = FieldLayout['fields'][number]
type Term = readonly [operator: Filter['operator'], value: FieldValue]

const DAY = /^\d{4}-\d\d-\d\d$/
const DAY_MS = 86_400_000
const EXAMPLES = {
  number: 'a number, such as 12.5',
  boolean: 'true or false',
  date: 'a date, such as 2026-05-31 or 2026-05-31T14:00Z',
}

/**
 * Returns the `where` of a query. Several `=` of one field match any of their values. The field's type decides how a
 * value is read.
 *
 * @param texts each has one filter, or several with commas between them
 * @throws InvalidArgument
 */
export function readFilters(texts: readonly string[], layout: Layout): Record<string, FieldComparison<FieldValue>> {
  const names = layout.fields.map(({ name }) => name)
  const filters = texts.flatMap((text) => splitFilters(text, names))
  const byField = Map.groupBy(filters, ({ name }) => fieldNamed(name, layout))
  return Object.fromEntries(Array.from(byField, ([field, own]) => [field.name, comparisonOf(own, field)]))
}

/** @throws InvalidArgument */
export function fieldNamed(name: string, { kind, fields }: Layout): Field {
  const field = fields.find((one) => one.name === name)
  if (field !== undefined) return field
  const cure =
    fields.length === 0 ? "give entity() the option 'fields'" : `use ${fields.map((one) => one.name).join(', ')}`
  throw new InvalidArgument(`'${kind}' has no field ${showGiven(name)}: ${cure}`)
}

function comparisonOf(filters: readonly Filter[], field: Field): FieldComparison<FieldValue> {
  const terms = filters.flatMap((filter) => termsOfDay(filter, field, filters.length === 1) ?? termsOf(filter, field))
  const comparison: Record<string, unknown> = {}
  for (const [operator, own] of Map.groupBy(terms, ([one]) => one)) {
    const values = own.map(([, value]) => value)
    if (!takesList(operator) && values.length > 1)
      throw new InvalidArgument(`${field.name} has two bounds on the same side: keep one`)
    comparison[operator] = takesList(operator) ? values : values[0]
  }
  return comparison
}

function termsOf(filter: Filter, field: Field): Term[] {
  const { operator } = filter
  const terms = readValues(filter, field).map((value): Term => [operator, value])
  return takesList(operator) ? terms : terms.slice(0, 1)
}

function takesList(operator: Filter['operator']): boolean {
  return operator === 'in' || operator === 'not'
}

/** A day without a time stands for all of it. Returns undefined if the filter needs no such reading. */
function termsOfDay(filter: Filter, field: Field, isAlone: boolean): Term[] | undefined {
  const { name, operator, text } = filter
  const date = DAY.test(text) ? asDate(text) : undefined
  if (date === undefined || isExactText(filter, field)) return undefined
  const start = readValues(filter, field)[0]!
  // In a text, a 'T' or a space comes before the time.
  const end = field.type === 'string' ? `${text}U` : new Date(date.getTime() + DAY_MS)
  if (operator === 'lte') return [['lt', end]]
  if (operator === 'gt') return [['gte', end]]
  if (operator === 'in' && isAlone)
    return [
      ['gte', start],
      ['lt', end],
    ]
  if (!takesList(operator) || field.type === 'string') return undefined
  throw new InvalidArgument(
    `${text} is a whole day, and a query takes only one range of ${name}: give ${name}=${text} alone, or bounds such as ${name}>=${text}`,
  )
}

/** All that the text can mean for this field, the likeliest first. */
function readValues(filter: Filter, field: Field): FieldValue[] {
  const { text, isQuoted } = filter
  const { name, type } = field
  if (isExactText(filter, field)) return [text]
  const readings = { number: asNumber(text), date: asDate(text), boolean: asBoolean(text), string: text }
  const values = Object.entries(readings).flatMap(([one, value]) =>
    value !== undefined && (type === 'mixed' || type === one) ? [value] : [],
  )
  if (/^(null|NULL)$/.test(text) && !isQuoted) return [...values, null]
  if (values.length > 0) return values
  throw new InvalidArgument(
    `the field ${name} needs ${EXAMPLES[type as keyof typeof EXAMPLES]}, got ${showGiven(text)}`,
  )
}

function isExactText({ isQuoted }: Filter, { type }: Field): boolean {
  return isQuoted && (type === 'string' || type === 'mixed')
}

function asNumber(text: string): number | undefined {
  return /^[+-]?(\d+\.?\d*|\.\d+)(e[+-]?\d+)?$/i.test(text) ? Number(text) : undefined
}

function asBoolean(text: string): boolean | undefined {
  return /^(true|false)$/i.test(text) ? text.toLowerCase() === 'true' : undefined
}

/** A time without a zone is in UTC, like a day without a time, so a filter means the same on every machine. */
function asDate(text: string): Date | undefined {
  const [, day, time = '00:00', zone = 'Z'] =
    /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d(?::\d\d(?:\.\d+)?)?)(Z|[+-]\d\d:?\d\d)?)?$/i.exec(text) ?? []
  const date = new Date(`${day}T${time}${zone}`)
  // JavaScript would take 30 February for a day in March.
  return !Number.isNaN(date.getTime()) && new Date(day!).toISOString().startsWith(day!) ? date : undefined
}
