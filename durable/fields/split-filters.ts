// The syntax of typed filters. A text with two plausible meanings is refused.
import { InvalidArgument } from '../../node/errors/errors.ts'
import { showGiven } from '../../node/input/read-options.ts'

const OPERATORS = {
  '=': 'in',
  '==': 'in',
  '===': 'in',
  '!=': 'not',
  '!==': 'not',
  '<>': 'not',
  '>': 'gt',
  '>=': 'gte',
  '<': 'lt',
  '<=': 'lte',
} as const
/** A field, a sign, and a value up to the next comma. Only a quote at the value's start opens a string, so O'Brien needs none. */
const FILTER =
  /^\s*([^\s=<>!,]+)\s*(={1,3}|!==?|<>|[<>]=?)\s*(?:("(?:[^"\\]|\\.)*"|'(?:[^']|'')*')\s*|([^,]*))(?:,\s*|$)/s
/** An unmatched or unknown quote, or the rest of an unknown sign such as `=>`. */
const ODD_START = /^["'`‘’“”„=<>!~]/
/** Captures the field of a filter that follows another without a comma. */
const NEXT_FIELD = /[\s&;|]([^\s&;|=<>!]+)\s*(?:[=<>]|!=)/g

export interface Filter {
  readonly name: string
  readonly operator: (typeof OPERATORS)[keyof typeof OPERATORS]
  /** The value without its quotes. */
  readonly text: string
  readonly isQuoted: boolean
}

/** @param fields the names of the kind's fields @throws InvalidArgument */
export function splitFilters(typed: string, fields: readonly string[]): Filter[] {
  const filters: Filter[] = []
  let rest = typed
  do {
    const [whole, name = '', sign, quoted, bare = ''] = FILTER.exec(rest) ?? []
    if (whole === undefined) throw noFilter(rest, filters.at(-1))
    const text = quoted === undefined ? readBare(name, bare.trim(), fields) : readQuoted(quoted)
    filters.push({ name, operator: OPERATORS[sign as keyof typeof OPERATORS], text, isQuoted: quoted !== undefined })
    rest = rest.slice(whole.length)
  } while (rest !== '')
  return filters
}

function noFilter(text: string, previous: Filter | undefined): InvalidArgument {
  const cure =
    previous === undefined
      ? 'write a field, one of = != < <= > >=, and a value, as in status=unpaid'
      : 'after a comma, name a field again, as in status=held,status=unpaid, or put a text with commas in quotes'
  return new InvalidArgument(`${showGiven(text)} is no filter: ${cure}`)
}

function readBare(name: string, text: string, fields: readonly string[]): string {
  if (text === '')
    throw new InvalidArgument(`the filter on ${showGiven(name)} has no value: write "" for an empty text, or null`)
  if (text.matchAll(NEXT_FIELD).some(([, next]) => fields.includes(next!)))
    throw unclear(text, 'holds another filter: put a comma between filters')
  if (ODD_START.test(text))
    throw unclear(text, 'has a stray sign or quote: compare with = != < <= > >=, and quote a whole value with " or \'')
  return text
}

/** Double quotes are those of JSON, and single quotes those of SQL. */
function readQuoted(quoted: string): string {
  if (quoted.startsWith("'")) return quoted.slice(1, -1).replaceAll("''", "'")
  try {
    return JSON.parse(quoted) as string
  } catch (cause) {
    throw unclear(quoted, 'is not a JSON string: double each backslash', { cause })
  }
}

function unclear(text: string, why: string, options?: ErrorOptions): InvalidArgument {
  return new InvalidArgument(
    `the value ${showGiven(text)} ${why}. For exactly this text, write ${JSON.stringify(text)}`,
    options,
  )
}
