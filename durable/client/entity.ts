import { types } from 'node:util'
import { InvalidArgument } from '../../node/errors/errors.ts'
import { showGiven } from '../../node/input/read-options.ts'
import { NO_OPTIONS } from '../../rpc/caller/call-options.ts'
import type { EntityMigration, EntityOptions } from '../kind/entity-options.ts'
import type { EntityFunction, EntityKind } from '../kind/entity-types.ts'
import { Kind } from '../kind/kind.ts'
import type { TypedKind } from '../kind/page-types.ts'
import { MAX_ENTITY_ID_BYTES } from '../kind/protocol.ts'
import type { AnyFields, FieldValue } from '../kind/query-types.ts'
import { readEntityOptions } from '../kind/read-entity-options.ts'
import type { AnyFunctions, ArgumentsOf, LastMigrationCheck } from '../kind/type-checks.ts'
import { storedText } from '../store/format.ts'
import { checkKindName, exposeKind } from './expose-kind.ts'
import { Handle } from './handle.ts'

/**
 * Declares a kind of entity: durable state under each key, with functions that run on it as transactions.
 *
 * Calls to one key run in turn, and each commits once, whatever dies. But **a function may run twice**, so effects on
 * the outside world belong in a timer, keyed by `self.callId`. See docs/guides/entities.md.
 *
 * TypeScript finds a misspelt function in the options, an `otherwise` with other arguments, and a last migration that
 * does not return the state. It finds a function that `run` or `self.send` gets but the kind does not list, unless a
 * listed one takes the same arguments. These checks need `entity` to infer its types, so annotate `self` instead of
 * writing `entity<State>(…)`.
 *
 * An actor can serve up to 256 kinds, workflows and other modules, if their names fit into its record of 8 KiB. A
 * replica with a `setup` function serves entities only after that has returned, so the `setup` can call an entity only
 * if another replica serves it.
 *
 * @param meta the module's own `import.meta`
 * @param kind 1 to 64 letters, digits, `_`, `.` or `-`. It is stored with the data, and is the functions' namespace.
 * @param functions by name. Timers store these names.
 * @throws InvalidArgument if an argument is invalid, or the kind is taken
 * @example
 * ```ts
 * export function deposit(self: Self<{ cents: number }>, cents: number): number {
 *   return (self.state.cents += cents)
 * }
 * export const accounts = entity(import.meta, 'account', { deposit }, { initial: () => ({ cents: 0 }) })
 *
 * await run(() => accounts.get('ada').run(deposit, 500), { modules: [accounts], store: 'sqlite:bank.db' })
 * ```
 */
export function entity<
  State,
  Functions = AnyFunctions,
  Migrations extends readonly [] | readonly EntityMigration[] = readonly EntityMigration[],
  Fields extends { readonly [Name in keyof Fields]: FieldValue | undefined } = AnyFields,
  Name extends string = string,
  View = unknown,
>(
  meta: { readonly url: string },
  kind: Name,
  functions: Functions & Readonly<Record<string, EntityFunction<State>>>,
  options: EntityOptions<NoInfer<State>, NoInfer<Functions>, Fields, View> & {
    readonly migrations?: Migrations & NoInfer<LastMigrationCheck<State, Migrations>>
  },
): EntityKind<State, ArgumentsOf<Functions[keyof Functions]>, Fields> &
  TypedKind<Name, Functions, unknown extends View ? State : View> {
  const declared = declare(meta, kind, functions, options as EntityOptions<unknown>)
  const { module, list, count, erase } = exposeKind(declared)
  // The methods are not enumerable, because a module is copied to the actors that serve it.
  return Object.defineProperties(module, {
    get: { value: (key: string) => new Handle(declared, key, NO_OPTIONS) },
    list: { value: list },
    count: { value: count },
    erase: { value: erase },
  }) as EntityKind<State, never, Fields> & TypedKind<Name, Functions, never>
}

function declare(meta: Kind['meta'], name: string, functions: object, given: EntityOptions<unknown>): Kind {
  checkKindName(meta, name, 'kind')
  if (typeof functions !== 'object' || functions === null || Array.isArray(functions))
    throw new InvalidArgument(`entity takes functions by name, as in { deposit }, got ${showGiven(functions)}`)
  for (const [key, fn] of Object.entries(functions)) {
    const what = `the function '${key}' of '${name}'`
    if (storedText(key, what, MAX_ENTITY_ID_BYTES) !== key || key.startsWith('$'))
      throw new InvalidArgument(`${what} begins with '$' or has a control character: rename it`)
    if (typeof fn !== 'function') throw new InvalidArgument(`${what} must be a function, got ${showGiven(fn)}`)
    if (types.isGeneratorFunction(fn))
      throw new InvalidArgument(`${what} cannot stream: return a value, or use watch()`)
  }
  const byName: Kind['functions'] = new Map(Object.entries(functions))
  return new Kind(meta, name, byName, readEntityOptions(name, byName, given))
}
