import * as option from '../node/input/option-types.ts'
import { type AnyFunction, checkFunctionId } from '../rpc/functions/exposed.ts'
import { type FunctionsOf, type KindOf, type KindsOf, nameEach } from '../rpc/functions/named.ts'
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

/** The result of `namedModule` in a page. */
export type NamedModule<Api> = { readonly [Name in keyof FunctionsOf<Api>]: Named<FunctionsOf<Api>[Name]> }

/**
 * Like {@link named}, for all functions of an interface. A missing, misspelt or wrongly marked one does not compile.
 *
 * @throws InvalidArgument if the namespace, a name or a kind is invalid
 * @example
 * ```ts
 * const words = namedModule<typeof import('./words.ts')>('words', { count: 'value', spell: 'stream' })
 * ```
 */
export function namedModule<Api>(namespace: string, kinds: KindsOf<Api>): NamedModule<Api> {
  return nameEach(namespace, kinds, named) as NamedModule<Api>
}
