import { InvalidArgument } from '../../node/errors/errors.ts'
import * as option from '../../node/input/option-types.ts'
import { type OptionTypes, readOptions, showGiven } from '../../node/input/read-options.ts'
import { currentRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { currentUser } from '../../rpc/callee/current-user.ts'
import { NO_OPTIONS } from '../../rpc/caller/call-options.ts'
import {
  type AnyFunction,
  expose,
  isStreamFunction,
  keyFunctions,
  ROUTING_ARGUMENTS,
} from '../../rpc/functions/exposed.ts'
import { readSchemas } from '../../rpc/functions/module-schemas.ts'
import { servedKind } from './feature.ts'
import { checkKey, Handle } from './handle.ts'
import type { KeyFunction, Sharded, ShardedOptions } from './kind/key-types.ts'
import { type Envelope, type Kind, type KindFunction, kindsByModule, kindsByName } from './kind/kind.ts'

type AnyOptions = ShardedOptions<unknown, unknown, Record<string, AnyFunction>>

const idleMs = option.milliseconds(1)

const SHARDED_OPTIONS: OptionTypes<AnyOptions> = {
  open: option.callback,
  close: option.callback,
  idleMs: (value, path) => (value === Infinity ? value : idleMs(value, path)),
  migrations: option.list<AnyFunction>(option.synchronous('it only converts a value')),
  args: option.record as OptionTypes<AnyOptions>['args'],
}

/**
 * Declares a kind of key whose state lives in memory, in one actor of the mesh at a time.
 *
 * The actors that have the result in `modules` share the keys. When one joins or stops in order, keys move with their
 * state, and no call is lost. **A crash loses that owner's keys,** so keep what must last in an entity. See
 * docs/guides/live-state.md.
 *
 * Annotate `handed` to have it checked against `close`. An owner uses one of its 16 groups for each kind.
 *
 * @param meta the module's own `import.meta`
 * @param name 1 to 64 letters, digits, `_`, `.` or `-`. It is the functions' namespace.
 * @param functions by name. Each gets the key's state first.
 * @throws InvalidArgument if an argument is invalid, or another module has the name
 * @example
 * ```ts
 * export function move(room: { moves: string[] }, square: string): number {
 *   return room.moves.push(square)
 * }
 * export const rooms = sharded(import.meta, 'rooms', { move }, {
 *   open: (key, moves: string[] = []) => ({ moves }),
 *   close: (room) => room.moves,
 * })
 *
 * await run(() => rooms.get('lobby').run(move, 'e4'), { modules: [rooms] })
 * ```
 */
// oxlint-disable-next-line typescript/no-explicit-any
export function sharded<State, Handed = any, Functions = Record<string, AnyFunction>>(
  meta: { readonly url: string },
  name: string,
  functions: Functions & Readonly<Record<string, KeyFunction<State>>>,
  options: ShardedOptions<State, Handed, NoInfer<Functions>>,
): Sharded<State> {
  const kind = declare(name, functions, options as unknown as AnyOptions)
  const served = Object.entries(functions).map(
    ([alias, fn]) => [alias, servedFunction(kind, kind.functions.get(fn)!)] as const,
  )
  const module = expose(meta, Object.fromEntries(served), name)
  for (const [alias] of served) keyFunctions.add(`${name}#${alias}`)
  kindsByName.set(name, kind)
  kindsByModule.set(module, kind)
  // The method is not enumerable, because a module is copied to the actors that serve it.
  return Object.defineProperty(module, 'get', {
    value: (key: string) => new Handle(kind, key, NO_OPTIONS),
  }) as Sharded<State>
}

function declare(name: string, given: Readonly<Record<string, AnyFunction>>, options: AnyOptions): Kind {
  if (typeof name !== 'string' || !/^[\w.-]{1,64}$/.test(name))
    throw new InvalidArgument(
      `sharded takes a name of 1 to 64 letters, digits, '_', '.' or '-' second, got ${showGiven(name)}`,
    )
  if (typeof given !== 'object' || given === null || Array.isArray(given))
    throw new InvalidArgument(`sharded takes functions by name, as in { move }, got ${showGiven(given)}`)
  const { open, close, idleMs, migrations = [], args } = readOptions('sharded', options, SHARDED_OPTIONS)
  if (open === undefined) throw new InvalidArgument(`'${name}' needs open, which returns a key's state`)
  if (close === undefined)
    throw new InvalidArgument(
      `'${name}' needs close, which returns what the next open gets. To keep nothing, write close: () => undefined`,
    )
  const schemas = readSchemas(name, given, { args })
  const functions = new Map<AnyFunction, KindFunction>()
  for (const [alias, call] of Object.entries(given)) {
    const id = `${name}#${alias}`
    if (typeof call !== 'function') throw new InvalidArgument(`${id} must be a function, got ${showGiven(call)}`)
    functions.set(call, {
      id,
      kind: isStreamFunction(call) ? 'stream' : 'value',
      call,
      schemas: schemas.get(call)?.args,
    })
  }
  return { name, functions, open, close, idleMs, migrations }
}

/** A routed call begins with its envelope. One that begins with the key, as from the command, is routed by this actor. */
function servedFunction(kind: Kind, fn: KindFunction): AnyFunction {
  const serve = (...sent: unknown[]): unknown => {
    if (currentUser() !== undefined)
      throw new InvalidArgument('a page cannot call a key: expose a function that checks currentUser(), and calls it')
    if (typeof sent[0] !== 'number' || typeof sent[ROUTING_ARGUMENTS - 1] !== 'boolean')
      return new Handle(kind, sent[0] as string, NO_OPTIONS).run(fn.call, ...sent.slice(1))
    checkKey(kind.name, sent[ROUTING_ARGUMENTS])
    return servedKind(currentRuntime(), kind.name).serve(
      fn,
      sent as unknown as Envelope,
      sent.slice(ROUTING_ARGUMENTS + 1),
    )
  }
  if (fn.kind === 'value') return serve
  return async function* stream(...sent: unknown[]): AsyncGenerator<unknown> {
    yield* serve(...sent) as AsyncIterable<unknown>
  }
}
