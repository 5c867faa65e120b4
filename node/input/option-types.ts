// Types of the options that users pass. Data from peers and files is checked by shapes.ts.
import { types } from 'node:util'
import { InvalidArgument } from '../errors/errors.ts'
import { MAX_TIMEOUT_MS } from '../scopes/timeouts.ts'
import { type Checked, type OptionType, type OptionTypes, readOptions, showGiven } from './read-options.ts'
import { toMs } from '../scopes/times.ts'

/** A number that passes a test. @param expected the test in words, such as `above 0` */
export function number(expected: string, isAllowed: (value: number) => boolean): OptionType<number> {
  return (value, path) => {
    if (typeof value === 'string')
      throw new InvalidArgument(`${path} must be a number, got the string ${showGiven(value)}`)
    if (typeof value !== 'number') throw new InvalidArgument(`${path} must be a number, got ${showGiven(value)}`)
    return isAllowed(value) ? value : refuse(path, expected, value)
  }
}

export function integer(min: number, max: number): OptionType<number> {
  return number(
    `a whole number from ${min} to ${max}`,
    (value) => Number.isInteger(value) && value >= min && value <= max,
  )
}

export function milliseconds(min: number, max: number = MAX_TIMEOUT_MS): OptionType<number> {
  return orDuration(number(`${min} to ${max} milliseconds`, (value) => value >= min && value <= max))
}

/** Lets a type of milliseconds take a Duration too. */
export function orDuration(type: OptionType<number>): OptionType<number> {
  return (value, path) => type(toMs(value, path), path)
}

export const boolean: OptionType<boolean> = (value, path) =>
  typeof value === 'boolean' ? value : refuse(path, 'true or false', value)

export function string(maxLength = Infinity): OptionType<string> {
  const expected = maxLength === Infinity ? 'a string' : `a string of at most ${maxLength} characters`
  return (value, path) =>
    typeof value === 'string' && value.length <= maxLength ? value : refuse(path, expected, value)
}

export function oneOf<const Word extends string>(words: readonly Word[]): OptionType<Word> {
  return (value, path) => {
    if (words.includes(value as Word)) return value as Word
    throw new InvalidArgument(`${path} ${showGiven(value)} is unknown: use one of ${words.join(', ')}`)
  }
}

export function list<T>(entry: OptionType<T>, maxLength = Infinity): OptionType<readonly T[]> {
  return (value, path) => {
    if (!Array.isArray(value)) return refuse(path, 'a list', value)
    if (value.length > maxLength)
      throw new InvalidArgument(`${path} has ${value.length} entries, at most ${maxLength} are allowed`)
    return Array.from(value, (one, index) => entry(one, `${path}[${index}]`))
  }
}

/** Options inside an option. */
export function nested<Options extends object>(types: OptionTypes<Options>): OptionType<Checked<Options>> {
  return (value, path) => readOptions(path, value as Options, types, `${path}.`)
}

/** Takes `false` and `''` as left out, for `option: condition && value`. */
export function unlessFalsy<T>(type: OptionType<T>): OptionType<T | undefined> {
  return (value, path) => (value ? type(value, path) : undefined)
}

/** An object with any properties. */
export const record: OptionType<Record<string, unknown> | undefined> = unlessFalsy((value, path) =>
  typeof value === 'object' ? (value as Record<string, unknown>) : refuse(path, 'an object', value),
)

export function callback<F extends (...args: never[]) => unknown>(value: unknown, path: string): F {
  return typeof value === 'function' ? (value as F) : refuse(path, 'a function', value)
}

/** A function that must not be async. */
export function synchronous(
  cure: string,
): <F extends (...args: never[]) => unknown>(given: unknown, path: string) => F {
  return (given, path) => {
    if (types.isAsyncFunction(given)) throw new InvalidArgument(`${path} cannot be async: ${cure}`)
    return callback(given, path)
  }
}

export const signal: OptionType<AbortSignal> = (value, path) =>
  value instanceof AbortSignal ? value : refuse(path, 'an AbortSignal', value)

/** A value that is also an argument elsewhere, and has a function that throws when it cannot be used. */
export function checkedBy<T>(check: (value: T) => unknown): OptionType<T> {
  return (value) => {
    check(value as T)
    return value as T
  }
}

function refuse(path: string, expected: string, value: unknown): never {
  throw new InvalidArgument(`${path} must be ${expected}, got ${showGiven(value)}`)
}
