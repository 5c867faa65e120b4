// How a built-in function is declared, called and served. Browsers run this file too.
import type { OptionType } from '../../node/input/read-options.ts'
import type { Need } from '../access/needs.ts'
import { BUILTIN_NAMESPACE, type FunctionKind } from './exposed.ts'

const PREFIX = `${BUILTIN_NAMESPACE}#`

/**
 * An argument's name and checker. A caller may leave out one whose name ends in `?`; its checker then gets `undefined`.
 * A last name that begins with `...` takes all further arguments, as one list.
 */
type Argument = readonly [name: string, type: OptionType<unknown>]

/** Computes the needs of a call from its unchecked arguments. Malformed ones must need the widest right. */
type NeedsOfArguments = (args: readonly unknown[], needsOf: (id: string, args: readonly unknown[]) => Need[]) => Need[]

/** A function that every actor serves regardless of its allow-list. */
export interface Builtin<
  Args extends readonly Argument[] = readonly Argument[],
  Result = unknown,
  Kind extends FunctionKind = FunctionKind,
> {
  /** `greenroom#name` */
  readonly id: string
  readonly name: string
  /** Default: `value`. */
  readonly kind: Kind
  /** The caller's right. A fixed one is checked before the arguments are decoded. */
  readonly needs: Need | NeedsOfArguments
  /** Further arguments are ignored, so a later release can add some. */
  readonly args: Args
  /** The type of the value, or of a stream's items. */
  readonly result?: Returns<Result>
  /** Whose calls an actor still starts while it shuts down. Default: nobody's. */
  readonly whileStopping?: 'everyone' | 'own tree'
  /** Whether it runs exposed functions. A drain then waits for it, and the debugger holds its timeout. */
  readonly runsUserCode?: boolean
  /** Whether it is exempt from `MAX_BUILTIN_CALLS`. Its handler must return at once, or refuse all but one trusted peer. */
  readonly isUnlimited?: boolean
}

interface Returns<Result> {
  readonly type?: Result
}

type Unchecked<Sent> = OptionType<unknown> & { readonly sent: Sent }

/** The arguments as a handler receives them. */
type Checked<Args> = Args extends readonly [readonly [infer Name, OptionType<infer T>], ...infer Rest]
  ? Name extends `...${string}`
    ? T extends readonly unknown[]
      ? T
      : unknown[]
    : [T, ...Checked<Rest>]
  : []

/** The arguments as a caller passes them. */
type Sent<Args> = Args extends readonly [readonly [infer Name, infer Type], ...infer Rest]
  ? Name extends `...${string}`
    ? Extract<SentAs<Type>, readonly unknown[]>
    : Name extends `${string}?`
      ? [] extends Sent<Rest>
        ? [(SentAs<Type> | undefined)?, ...Sent<Rest>]
        : [SentAs<Type> | undefined, ...Sent<Rest>]
      : [SentAs<Type>, ...Sent<Rest>]
  : []

type SentAs<Type> = Type extends Unchecked<infer T> ? T : Type extends OptionType<infer T> ? T : never

export type ArgumentsOf<B extends Builtin> = Sent<B['args']>
export type ResultOf<B extends Builtin> = B extends Builtin<readonly Argument[], infer Result> ? Result : never
export type ValueBuiltin = Builtin<readonly Argument[], unknown, 'value'>

/**
 * Declares a built-in. Export it from the `builtins.ts` of the feature that owns it. That file must not import the
 * implementation, because callers load it too. Its docstring becomes a row of docs/internals/protocol.md.
 *
 * @example
 * export const GREET = defineBuiltin({
 *   name: 'greet',
 *   needs: 'see',
 *   args: [['name', option.string(100)]],
 *   result: returns<string>(),
 * })
 * // In the feature's `builtins`:
 * serve(GREET, (runtime, peer, name) => `${runtime.self.name} greets ${name}`)
 * // In a caller:
 * const greeting = await ask(portal, GREET, 'Ada')
 */
export function defineBuiltin<
  const Args extends readonly Argument[],
  Result = void,
  Kind extends FunctionKind = 'value',
>(
  declaration: Omit<Builtin<Args, Result, Kind>, 'id' | 'kind'> & { readonly kind?: Kind },
): Builtin<Args, Result, Kind> {
  return { id: PREFIX + declaration.name, kind: 'value' as Kind, ...declaration }
}

/** Gives a result its type. Nothing checks it, so a caller that distrusts its peer must. */
export function returns<Result>(): Returns<Result> {
  return {}
}

/** An argument that its handler checks, as when the check is in code that loads lazily. Callers must pass a `Sent`. */
export function unchecked<Sent>(): Unchecked<Sent> {
  const keep: OptionType<unknown> = (value) => value
  return keep as Unchecked<Sent>
}

/** Checks an argument unless it was left out. Unlike in options, `null` does not count as left out. */
export function orElse<T, Default = undefined>(type: OptionType<T>, value?: Default): OptionType<T | NoInfer<Default>> {
  return (given, path) => (given === undefined ? (value as Default) : type(given, path))
}

/** Takes anything but `true` as false. */
export const isTrue: OptionType<boolean> = (value) => value === true

/** The right to use a function or topic that an unchecked argument names. A malformed name needs the right to all. */
export function rightTo(verb: 'call' | 'publish' | 'subscribe', name: unknown): Need {
  return `${verb} ${typeof name === 'string' ? name : '*'}`
}

export function isBuiltin(functionId: string): boolean {
  return functionId.startsWith(PREFIX)
}

/** Calls a built-in. */
export function ask<B extends ValueBuiltin>(
  portal: { call(functionId: string, ...args: unknown[]): Promise<unknown> },
  builtin: B,
  ...args: ArgumentsOf<B>
): Promise<ResultOf<B>> {
  return portal.call(builtin.id, ...args) as Promise<ResultOf<B>>
}

/** Calls a built-in that streams. */
export function askStream<B extends Builtin<readonly Argument[], unknown, 'stream'>>(
  portal: { stream(functionId: string, ...args: unknown[]): AsyncIterable<unknown> },
  builtin: B,
  ...args: ArgumentsOf<B>
): AsyncIterable<ResultOf<B>> {
  return portal.stream(builtin.id, ...args) as AsyncIterable<ResultOf<B>>
}

/** A built-in with its implementation. */
export interface ServedBuiltin<Context> extends Builtin {
  readonly run: (context: Context, peer: string, args: readonly unknown[]) => unknown
}

/** `peer` is the caller's authenticated id. */
type Handler<Context, B extends Builtin> = (
  context: Context,
  peer: string,
  ...args: Checked<B['args']>
) => B['kind'] extends 'stream' ? AsyncIterable<ResultOf<B>> : ResultOf<B> | Promise<ResultOf<B>>

/** Joins a built-in to its handler, which runs once the caller's rights and arguments have been checked. */
export function serve<Context, B extends Builtin>(builtin: B, handler: Handler<Context, B>): ServedBuiltin<Context> {
  const check = (args: readonly unknown[]): unknown[] =>
    builtin.args.flatMap(([name, type], index) =>
      name.startsWith('...')
        ? (type(args.slice(index), name.slice(3)) as unknown[])
        : [type(args[index], name.replace('?', ''))],
    )
  return { ...builtin, run: (context, peer, args) => handler(context, peer, ...(check(args) as Checked<B['args']>)) }
}

/**
 * Like {@link serve}, for a handler that needs a part of its feature. `open` loads that part, or throws if the feature
 * is off. It runs before the arguments are checked.
 */
export function serveWith<Context, Part, B extends Builtin>(
  open: (context: Context) => Part | Promise<Part>,
  builtin: B,
  handler: Handler<Part, B>,
): ServedBuiltin<Context> {
  const { run } = serve(builtin, handler)
  return { ...builtin, run: async (context, peer, args) => run(await open(context), peer, args) }
}
