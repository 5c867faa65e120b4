// Reads filters as people type them in the command and the dashboard, such as `status=unpaid` or `cents>=500`.
import { InvalidArgument } from '../../node/errors/errors.ts'
import { showGiven } from '../../node/input/read-options.ts'
import type { FieldComparison, FieldValue } from '../kind/query-types.ts'
import type { FieldLayout } from '../store/store-queries.ts'

type Field = FieldLayout['fields'][number]

const OPERATORS = { '=': 'in', '==': 'in', '>': 'gt', '>=': 'gte', '<': 'lt', '<=': 'lte' } as const
const FILTER = /^\s*([^\s=<>!]+)\s*(==|>=|<=|=|>|<)(.*)$/s
const EXAMPLES = {
  number: 'a number, such as 12.5',
  boolean: 'true or false',
  date: 'a date, such as 2026-05-31 or 2026-05-31T14:00Z',
}

/**
 * Returns the `where` of a query. Several `=` of one field match any of their values. The field's type decides how a
 * value is read, and a JSON string in double quotes is always text.
 *
 * @throws InvalidArgument
 */
export function readFilters(
  filters: readonly string[],
  layout: Pick<FieldLayout, 'kind' | 'fields'>,
): Record<string, FieldComparison<FieldValue>> {
  const where = new Map<string, FieldComparison<FieldValue>>()
  for (const filter of filters) {
    const [, name, sign, text] = FILTER.exec(filter) ?? []
    if (name === undefined)
      throw new InvalidArgument(
        `${showGiven(filter)} is no filter: write a field, one of = < <= > >=, and a value, as in status=unpaid`,
      )
    const operator = OPERATORS[sign as keyof typeof OPERATORS]
    const values = readValues(text!.trim(), fieldNamed(name, layout))
    const before = where.get(name) ?? {}
    if (operator !== 'in' && operator in before) throw new InvalidArgument(`${name}${sign} is given twice: keep one`)
    where.set(name, { ...before, [operator]: operator === 'in' ? [...(before.in ?? []), ...values] : values[0] })
  }
  return Object.fromEntries(where)
}

/** @throws InvalidArgument */
export function fieldNamed(name: string, { kind, fields }: Pick<FieldLayout, 'kind' | 'fields'>): Field {
  const field = fields.find((one) => one.name === name)
  if (field !== undefined) return field
  const cure =
    fields.length === 0 ? "give entity() the option 'fields'" : `use ${fields.map((one) => one.name).join(', ')}`
  throw new InvalidArgument(`'${kind}' has no field ${showGiven(name)}: ${cure}`)
}

/** All that the text can mean for this field, the likeliest first. */
function readValues(text: string, { name, type }: Field): FieldValue[] {
  if (text.startsWith('"')) return [readQuoted(text)]
  const readings = { number: asNumber(text), date: asDate(text), boolean: asBoolean(text), string: text }
  const values = Object.entries(readings).flatMap(([one, value]) =>
    value !== undefined && (type === 'mixed' || type === one) ? [value] : [],
  )
  if (text === 'null') return [...values, null]
  if (values.length > 0) return values
  throw new InvalidArgument(
    `the field ${name} needs ${EXAMPLES[type as keyof typeof EXAMPLES]}, got ${showGiven(text)}`,
  )
}

function readQuoted(text: string): string {
  try {
    return JSON.parse(text) as string
  } catch (error) {
    const cure = `if the quotes are part of it, write ${JSON.stringify(text)}`
    throw new InvalidArgument(`the value ${showGiven(text)} is not a JSON string: ${cure}`, { cause: error })
  }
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
