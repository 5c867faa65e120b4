import { inspect } from 'node:util'
import { InvalidArgument } from '../errors/errors.ts'

/**
 * Checks one value and returns it in its canonical form.
 *
 * @param path names the value in errors, such as `limits.memoryMb`
 * @throws InvalidArgument
 */
export type OptionType<T> = (value: unknown, path: string) => T

/** The type of every option of an interface. A missing option, or one of another type, does not compile. */
export type OptionTypes<Options> = { readonly [Name in keyof Required<Options>]: OptionType<Options[Name]> }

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
): Options {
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
  return read as Options
}

/** A refused value for an error message: short, on one line, and with the quotes that show a string to be one. */
export function showGiven(value: unknown): string {
  return inspect(value, { depth: 0, maxStringLength: 80, breakLength: Infinity }).slice(0, 200)
}

function inWords(names: readonly string[]): string {
  return names.join(', ').replace(/, (?=[^,]*$)/, ' or ')
}
