import { InvalidArgument } from '../../node/errors/errors.ts'
import * as option from '../../node/input/option-types.ts'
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
