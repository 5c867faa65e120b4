// Shapes check data that a program wrote: messages from peers, and stored files. Values that a user types are checked
// by option-types.ts, whose errors explain the option, also when they arrive as arguments of a built-in. Hand-written
// checks remain where a microsecond counts (lane frames, the value codec, history entries), and in the messages that
// `greenroom/web` reads, to keep it small.
//
// Import valibot only through this file. Its own schemas visit all entries before they check a list's length, and turn
// a wrong value into text, which takes seconds for a large bigint. A file that the public types import must not export
// a shape or a type inferred from one, or each user's compiler would load valibot's types.
// oxlint-disable no-restricted-imports -- This is the one file that imports valibot.
import * as v from 'valibot'

export { check, lazy, nullable, nullish, optional, pipe, transform } from 'valibot'

/** Checks an untrusted value, and converts it to a `T`. */
export type Shape<T> = v.GenericSchema<unknown, T>
export type Infer<S extends Shape<unknown>> = v.InferOutput<S>

type Fields = Readonly<Record<string, Shape<unknown>>>
type WithFields<F extends Fields> = Shape<Infer<v.ObjectSchema<F, undefined>>> & { readonly fields: F }

/**
 * Returns the checked value, without the fields that the shape does not name.
 *
 * @param fail makes the error to throw. `why` may quote 64 characters of a string, so use `path` where that is secret.
 * @example
 * ```ts
 * const probe = object({ seq: count, targets: list(string, 8) })
 * read(probe, { seq: -1 }, (why) => new ProtocolError(why)) // throws "seq is -1, not a non-negative integer"
 * ```
 */
export function read<T>(shape: Shape<T>, value: unknown, fail: (why: string, path: string) => Error): T {
  const result = v.safeParse(shape, value, FIRST_ISSUE)
  if (result.success) return result.output
  const [{ path: steps = [], message }] = result.issues
  const keys = steps.map(({ key }) => (typeof key === 'number' ? `[${key}]` : `.${key as string}`))
  const path = keys.join('').replace(/^\./, '') || 'it'
  throw fail(`${path} ${steps.at(-1)?.origin === 'key' ? 'is missing' : message}`, path)
}

/** Like {@link read}, but returns undefined for a value of another shape. */
export function tryRead<T>(shape: Shape<T>, value: unknown): T | undefined {
  const result = v.safeParse(shape, value, FIRST_ISSUE)
  return result.success ? result.output : undefined
}

/** Like {@link tryRead}, for JSON. Text that is not JSON gives undefined too. */
export function tryReadJson<T>(shape: Shape<T>, json: string): T | undefined {
  try {
    return tryRead(shape, JSON.parse(json))
  } catch {
    return undefined
  }
}

/** Whether a value has a shape. Use it to keep the value itself, with the fields that newer builds add. */
export function fits(shape: Shape<unknown>, value: unknown): boolean {
  return v.is(shape, value)
}

const FIRST_ISSUE = { abortEarly: true }
const ANY = v.unknown()

/** A value that passes a test. @param expected the test in words, such as `a peer id` */
export function matching<T>(expected: string, test: (value: unknown) => value is T): Shape<T>
export function matching<T>(expected: string, test: (value: unknown) => boolean): Shape<T>
export function matching(expected: string, test: (value: unknown) => boolean): Shape<unknown> {
  return v.lazy((value) => (test(value) ? ANY : mismatch(value, expected)))
}

/** Any value, or none. Other code checks it. */
export function unchecked<T = unknown>(): Shape<T> {
  return v.optional(ANY) as Shape<T>
}

export const boolean = matching('true or false', (value) => typeof value === 'boolean')
export const string = matching('a string', (value) => typeof value === 'string')
/** Any number, also NaN. */
export const number = matching('a number', (value) => typeof value === 'number')
export const count = matching<number>('a non-negative integer', (value) => isInteger(value, 0, Infinity))

/** A safe integer. The bounds are inclusive, as all bounds here. */
export function integer(min = -Infinity, max = Infinity): Shape<number> {
  return matching(`an integer${range(min, max)}`, (value) => isInteger(value, min, max))
}

/** A number that may have a fraction. */
export function between(min: number, max: number): Shape<number> {
  return matching(`a number${range(min, max)}`, (value) => typeof value === 'number' && value >= min && value <= max)
}

/** A string of `min` to `max` characters. */
export function text(min: number, max: number): Shape<string> {
  return sized('a string', 'characters', min, max, (value) => (typeof value === 'string' ? value.length : undefined))
}

/** A string of `min` to `max` bytes in UTF-8. */
export function utf8(min: number, max: number): Shape<string> {
  const sizeOf = (value: unknown) => (typeof value === 'string' ? Buffer.byteLength(value) : undefined)
  return sized('a string', 'bytes', min, max, sizeOf)
}

export function pattern(expected: string, regex: RegExp): Shape<string> {
  return matching(expected, (value) => typeof value === 'string' && regex.test(value))
}

/** `min` to `max` bytes. They may be a view of the receive buffer. */
export function bytes(min: number, max = min): Shape<Uint8Array> {
  return sized('bytes', 'bytes', min, max, (value) => (value instanceof Uint8Array ? value.length : undefined))
}

/** Like {@link bytes}, for bytes that are kept. A view would keep the whole receive buffer alive. */
export function copiedBytes(min: number, max = min): Shape<Uint8Array> {
  return map(bytes(min, max), (view) => new Uint8Array(view))
}

export function oneOf<const T extends string | number>(...values: T[]): Shape<T> & { readonly values: readonly T[] } {
  return { ...matching<T>(values.map(show).join(' or '), (value) => values.includes(value as T)), values }
}

/** A list of `min` to `max` entries. Its length is checked before its entries. */
export function list<T>(entry: Shape<T>, max = Infinity, min = 0): Shape<T[]> {
  return sized('a list', 'entries', min, max, lengthOf, v.array(entry))
}

/** An object. It may have more fields, which newer builds add. */
export function object<const F extends Fields>(fields: F): WithFields<F> {
  const checked = v.object(fields)
  const shape = v.lazy((value) => (isObject(value) ? checked : mismatch(value, 'an object')))
  return { ...shape, fields } as WithFields<F>
}

/** The entries of an object with any keys. */
export function entries<T>(value: Shape<T>): Shape<[key: string, value: T][]> {
  const pairs = list(map(tuple({ key: string, value }), (pair) => [pair.key, pair.value] as [string, T]))
  return v.pipe(
    map(matching('an object', isObject), (all): unknown => Object.entries(all)),
    pairs,
  )
}

/** A list that holds these fields in order, read into an object. It may be longer, because newer builds add fields. */
export function tuple<const F extends Fields>(fields: F, min = 0, max = Infinity): WithFields<F> {
  const names = Object.keys(fields)
  const byName = (values: unknown): Record<string, unknown> => {
    const named: Record<string, unknown> = {}
    for (let index = 0; index < names.length; index++) named[names[index]!] = (values as unknown[])[index]
    return named
  }
  const checked = v.pipe(ANY, v.transform(byName), v.object(fields))
  return { ...sized('a list', 'fields', min, max, lengthOf, checked), fields } as WithFields<F>
}

/** A {@link tuple} with no other fields. */
export function exactTuple<const F extends Fields>(fields: F): WithFields<F> {
  const { length } = Object.keys(fields)
  return tuple(fields, length, length)
}

/** One of several objects, or of several tuples, told apart by a field whose shape is {@link oneOf}. */
export function variant<const Key extends string, const Options extends readonly Tagged<Key>[]>(
  key: Key,
  options: Options,
): Shape<Infer<Options[number]>> {
  const byTag = new Map(options.flatMap((option) => option.fields[key].values.map((tag) => [tag, option] as const)))
  const index = Object.keys(options[0]!.fields).indexOf(key)
  return v.lazy((value) => {
    if (!isObject(value)) return mismatch(value, 'an object or a list')
    const tag: unknown = Array.isArray(value) ? value[index] : value[key]
    return byTag.get(tag) ?? refusal(`has the unknown ${key} ${show(tag)}`)
  })
}

type Tagged<Key extends string> = Shape<unknown> & {
  readonly fields: Readonly<Record<Key, { readonly values: readonly unknown[] }>>
}

/** Converts a checked value. */
export function map<S extends Shape<unknown>, T>(shape: S, convert: (value: Infer<S>) => T): Mapped<S, T> {
  return v.pipe(shape, v.transform(convert)) as unknown as Mapped<S, T>
}

type Mapped<S, T> = Shape<T> & Pick<S, keyof S & 'fields'>

/** Reads null as undefined. Unlike `nullish`, it refuses a missing value. */
export function nullAsUndefined<T>(shape: Shape<T>): Shape<T | undefined> {
  return map(v.nullable(shape), (value) => value ?? undefined)
}

/** An optional field that reads as undefined if it has another shape, such as a word that a newer build has added. */
export function lenient<T>(shape: Shape<T>): v.OptionalSchema<Shape<T>, undefined> {
  return v.fallback(v.optional(shape), undefined)
}

/** A short preview of an untrusted value. */
function show(value: unknown): string {
  if (typeof value === 'string') return `'${value.slice(0, 64)}'`
  return typeof value === 'number' || value === null ? String(value) : typeof value
}

/** @param sizeOf returns undefined for a value of another type */
function sized<T>(
  expected: string,
  unit: string,
  min: number,
  max: number,
  sizeOf: (value: unknown) => number | undefined,
  content: Shape<unknown> = ANY,
): Shape<T> {
  return v.lazy((value) => {
    const size = sizeOf(value)
    if (size === undefined) return mismatch(value, expected)
    if (size >= min && size <= max) return content
    return refusal(
      `has ${size} ${unit}, not ${min === max ? min : max === Infinity ? `${min} or more` : `${min} to ${max}`}`,
    )
  }) as Shape<T>
}

function mismatch(value: unknown, expected: string): Shape<never> {
  return refusal(`is ${show(value)}, not ${expected}`)
}

function refusal(message: string): Shape<never> {
  // Setting `received` keeps valibot from turning the value into text.
  const refuse = v.rawCheck(({ addIssue }) => addIssue({ message, received: '' }))
  return v.pipe(ANY, refuse) as Shape<unknown> as Shape<never>
}

function range(min: number, max: number): string {
  return (min === -Infinity ? '' : ` from ${min}`) + (max === Infinity ? '' : ` to ${max}`)
}

function isInteger(value: unknown, min: number, max: number): boolean {
  return Number.isSafeInteger(value) && (value as number) >= min && (value as number) <= max
}

function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null
}

function lengthOf(value: unknown): number | undefined {
  return Array.isArray(value) ? value.length : undefined
}
