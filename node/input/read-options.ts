import { inspect, types } from 'node:util'
import { InvalidArgument } from '../errors/errors.ts'
import type { Duration, Instant } from '../scopes/times.ts'

/** A refused value is not shown if it has more entries, or a bigint with more digits. */
const MAX_SHOWN_SIZE = 1_000
const MAX_SHOWN_BIGINT = 10n ** BigInt(MAX_SHOWN_SIZE)

/**
 * Checks one value and returns it in its canonical form.
 *
 * @param path names the value in errors, such as `limits.memoryMb`
 * @throws InvalidArgument
 */
export type OptionType<T> = (value: unknown, path: string) => T

/** Options after their check, which has turned each Temporal value into a number or a `Date`. */
export type Checked<Options> = { [Name in keyof Options]: Exclude<Options[Name], Duration | Instant> }

/** The type of every option of an interface. A missing option, or one of another type, does not compile. */
export type OptionTypes<Options> = { readonly [Name in keyof Required<Options>]: OptionType<Checked<Options>[Name]> }

/**
 * Checks the names, types and values of options against their declaration, and returns a checked copy. An option that is
 * `undefined` or `null` counts as left out.
 *
 * @param taker what takes the options, as in `'timeoutMs' is not an option of portal.with`
 * @param prefix of the paths in errors, for nested options
 * @throws InvalidArgument naming the option and what it may be
 */
export function readOptions<Options extends object>(
  taker: string,
  options: Options,
  types: NoInfer<OptionTypes<Options>>,
  prefix = '',
): Checked<Options> {
  if (typeof options !== 'object' || options === null)
    throw new InvalidArgument(`the options of ${taker} must be an object, got ${showGiven(options)}`)
  for (const name of Object.keys(options))
    if (!Object.hasOwn(types, name))
      throw new InvalidArgument(`'${name}' is not an option of ${taker}: use ${inWords(Object.keys(types))}`)
  const read: Record<string, unknown> = {}
  for (const name in types) {
    if (!(name in options)) continue
    const value = options[name]
    read[name] = value === undefined || value === null ? undefined : types[name](value, prefix + name)
  }
  return read as Checked<Options>
}

/** A refused value for an error message: short, on one line, and with the quotes that show a string to be one. */
export function showGiven(value: unknown): string {
  if (isSlowToShow(value)) return 'a value that is too large to show'
  // Node shows a Temporal value without its text.
  const tag = hasParts(value) ? Object.prototype.toString.call(value).slice('[object '.length, -1) : ''
  if (tag.startsWith('Temporal.')) return `${tag} ${String(value)}`
  return inspect(value, { depth: 0, maxStringLength: 80, breakLength: Infinity }).slice(0, 200)
}

function inWords(names: readonly string[]): string {
  return names.join(', ').replace(/, (?=[^,]*$)/, ' or ')
}

/** Whether `inspect` at depth 0 could take long. A peer's bigint of a few megabytes would block for seconds. */
function isSlowToShow(value: unknown): boolean {
  return isLarge(value) || partsOf(value).some(isLarge)
}

/** Plain strings and bytes do not count, because `inspect` shortens them first. */
function isLarge(value: unknown): boolean {
  const plain: unknown = types.isBoxedPrimitive(value) ? (value as object).valueOf() : value
  if (typeof plain === 'bigint') return plain >= MAX_SHOWN_BIGINT || plain <= -MAX_SHOWN_BIGINT
  if (typeof plain === 'string') return plain !== value && plain.length > MAX_SHOWN_SIZE
  return hasParts(value) && sizeOf(value) > MAX_SHOWN_SIZE
}

function hasParts(value: unknown): value is object {
  return typeof value === 'object' && value !== null && !ArrayBuffer.isView(value) && !types.isProxy(value)
}

function sizeOf(object: object): number {
  if (types.isMap(object) || types.isSet(object)) return object.size
  return Array.isArray(object) ? object.length : Object.keys(object).length
}

/** The entries and properties of a value. Runs no getters. */
function partsOf(value: unknown): unknown[] {
  if (!hasParts(value)) return []
  if (types.isMap(value) || types.isSet(value)) return [...value.entries()].flat()
  return Object.values(Object.getOwnPropertyDescriptors(value)).map((property): unknown => property.value)
}
