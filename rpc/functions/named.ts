import { InvalidArgument } from '../../node/errors/errors.ts'
import * as option from '../../node/input/option-types.ts'
import { showGiven } from '../../node/input/read-options.ts'
import { type AnyFunction, checkFunctionId, noteNamed } from './exposed.ts'

/** The second argument of `named`. */
export type KindOf<F extends AnyFunction> = [ReturnType<F>] extends [never]
  ? [kind?: 'value']
  : unknown extends ReturnType<F>
    ? [kind?: 'value']
    : ReturnType<F> extends AsyncIterable<unknown>
      ? [kind: 'stream']
      : [kind?: 'value']

/**
 * Refers to an exposed function by its id and its type, so that the caller needs none of its code. Pass the result to
 * a portal, a service, a pool or a broadcast in the function's place. Calling it directly throws.
 *
 * @param id `namespace#name`; the compiler cannot check that it belongs to the type
 * @param kind `'stream'` for an `async function*`, which the compiler does check
 * @throws InvalidArgument if the id or kind is invalid
 * @example
 * ```ts
 * import type * as Shop from './shop.ts'
 *
 * const price = named<typeof Shop.price>('shop#price')
 * const brew = named<typeof Shop.brew>('shop#brew', 'stream')
 * ```
 */
export function named<F extends AnyFunction>(id: string, ...kind: KindOf<F>): F {
  checkFunctionId(option.string()(id, 'the id of named()'))
  const stub: AnyFunction = () => {
    throw new InvalidArgument(`named('${id}') cannot be called directly: pass it to run() of a portal or a service`)
  }
  Object.defineProperty(stub, 'name', { value: id })
  noteNamed(stub, id, option.oneOf(['value', 'stream'])(kind[0] ?? 'value', 'kind'))
  return stub as F
}

/** The functions of an interface, including the optional ones. */
export type FunctionsOf<Api> = {
  readonly [Name in keyof Api & string as NonNullable<Api[Name]> extends AnyFunction ? Name : never]: Extract<
    Api[Name],
    AnyFunction
  >
}

/** The second argument of `namedModule`. */
export type KindsOf<Api> = { readonly [Name in keyof FunctionsOf<Api>]: NonNullable<KindOf<FunctionsOf<Api>[Name]>[0]> }

/**
 * Like {@link named}, for all functions of an interface. A missing, misspelt or wrongly marked one does not compile.
 * Other members are left out. Of several overloads, the last one counts.
 *
 * @param kinds `'stream'` for each `async function*`, and `'value'` for the others, also if they take a `Context`
 * @throws InvalidArgument if the namespace, a name or a kind is invalid
 * @example
 * ```ts
 * const words = namedModule<typeof import('./words.ts')>('words', { count: 'value', spell: 'stream' })
 * console.log(await portal.run(words.count, 'one two'))
 * ```
 */
export function namedModule<Api>(namespace: string, kinds: KindsOf<Api>): FunctionsOf<Api> {
  return nameEach(namespace, kinds, named) as FunctionsOf<Api>
}

/** Checks the arguments of `namedModule`, and names each function with an entry point's own `named`. */
export function nameEach(namespace: string, kinds: object, nameOne: (id: string, kind: never) => unknown): object {
  option.string()(namespace, 'the namespace of namedModule()')
  if (typeof kinds !== 'object' || kinds === null || Array.isArray(kinds))
    throw new InvalidArgument(`namedModule takes kinds by name, as in { charge: 'value' }, got ${showGiven(kinds)}`)
  const entries = Object.entries(kinds).map(([name, given]) => {
    const id = `${namespace}#${name}`
    const kind = option.oneOf(['value', 'stream'])(given, `the kind of ${id}`)
    return [name, nameOne(id, kind as never)] as const
  })
  return Object.fromEntries(entries)
}
