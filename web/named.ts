import * as option from '../node/input/option-types.ts'
import { type AnyFunction, checkFunctionId } from '../rpc/functions/exposed.ts'
import type { KindOf } from '../rpc/functions/named.ts'
import type { Named } from './types.ts'

/**
 * Refers to an exposed function by its id and its type. The page then ships none of the actor's code.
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
export function named<F extends AnyFunction>(id: string, ...kind: KindOf<F>): Named<F> {
  checkFunctionId(id)
  return { id, kind: option.oneOf(['value', 'stream'])(kind[0] ?? 'value', 'kind') }
}
