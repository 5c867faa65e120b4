import { type Actor, actorOf, currentActor } from '../../node/actor/current-actor.ts'
import { InvalidArgument, LimitExceeded } from '../../node/errors/errors.ts'
import * as option from '../../node/input/option-types.ts'
import { readOptions } from '../../node/input/read-options.ts'
import { type CancelScope, currentScope } from '../../node/scopes/cancel-scope.ts'
import { openTestMeshes } from '../../node/scopes/per-actor.ts'
import { isBuiltin } from './define-builtin.ts'
import { durableFunctions } from './exposed.ts'

/** Results of `intercept` that are not disposed, in one actor or outside any. One more throws. @limit Calls */
const MAX_INTERCEPTORS = 64

/**
 * Values that travel with one call: up to 32 strings, numbers, booleans or nulls, with 8 KiB of keys and strings. An
 * entry that is `undefined` is not sent.
 */
export interface CallMeta {
  // No other type takes the result of a storage's `getStore()`, and also fits its `run()`.
  // oxlint-disable-next-line typescript/no-explicit-any
  [key: string]: any
}

/** A call, as an interceptor sees it. */
export interface InterceptedCall {
  /** `namespace#name`. */
  readonly functionId: string
  readonly kind: 'value' | 'stream' | 'context'
  /** A copy of the caller's arguments, before any schema has checked them. */
  readonly args: readonly unknown[]
  /** The other actor. A caller has no name if it is not in this actor's registry, such as the command. */
  readonly peer: { readonly id: string; readonly name: string | undefined }
  /** `send` fills it before `next()`, and `serve` reads it. An assignment replaces all entries. */
  meta: CallMeta
}

/**
 * Wraps one call. `next()` continues the call, and settles when the function, stream or context has ended.
 * `next(error)` refuses the call, and rejects with that `Error`. Any other argument but `null` and `undefined` refuses
 * it too, as the `cause` of an error with the code `INTERCEPTOR_REFUSED`.
 */
export type Interceptor = <Result>(
  call: InterceptedCall,
  next: ((error: Error) => Promise<Result>) & (() => Promise<Result>),
) => Promise<Result | void>

/** Options for `intercept`. Give at least one. */
export interface InterceptOptions {
  /** Wraps each call that this actor makes. Default: none. */
  readonly send?: Interceptor | undefined
  /** Wraps each call that this actor serves. Default: none. */
  readonly serve?: Interceptor | undefined
}

/** The calls of guests and pages that a gateway forwards. Its own `meta`, such as a token, must not go with them. */
export const forwardedTasks: WeakSet<CancelScope> = new WeakSet()

const byActor = new WeakMap<Actor, Set<InterceptOptions>>()
/** The actors that have joined, and have not begun to leave. */
export const joinedActors: WeakSet<Actor> = new WeakSet()
/** Those that were added outside any actor. */
const ofProcess = new Set<InterceptOptions>()
let hasIntercepted = false

/** False until this process calls `intercept`. Hot paths check it first. */
export function mayIntercept(): boolean {
  return hasIntercepted
}

/**
 * Wraps the calls that this actor sends and serves, until the result is disposed or the actor ends. Outside any
 * actor, as before `run` or `joinMesh`, it applies to every actor of this process until it is disposed.
 *
 * An interceptor calls `next()` once, or throws to refuse the call. It cannot replace the result, or hide an error. The
 * first one that was added is the outermost. Built-in calls, entities and workflows pass no interceptor.
 *
 * - It can replace the function's error. A cancel, a timeout and a death keep their own.
 * - Calls can overtake each other while an interceptor awaits.
 * - `serve` sees the error of a result or an item that cannot be sent. Only a result's size is checked later.
 * - For a stream or a context, `next()` rejects with `Cancelled` if the caller leaves early. The context of `serve`
 *   holds for each item and for the clean-up.
 * - For a service or a pool, `send` runs for each attempt, in the context of the code that made the call. For a portal
 *   with `retry` it runs once, and each attempt has the same `meta`.
 * - With `send`, a pool sends each task by itself, which slows tiny tasks. A task keeps its worker's slot meanwhile,
 *   and its `timeoutMs` runs. So `send` cannot use the same pool.
 * - For a broadcast, `send` runs for each recipient. Without `send`, the recipient's `peer` may be its own root.
 * - The lender of a portal serves each call and sends it on, so it needs interceptors to pass `meta` along.
 * - Topics and `setup` pass no interceptor. A function that `portal.invoke` or the command calls passes only `serve`.
 *
 * @throws InvalidArgument unless `send` or `serve` is a function
 * @throws LimitExceeded if 64 are not yet disposed
 * @throws GreenroomError `NO_ACTOR` outside the actors of an open test mesh
 * @example
 * ```ts
 * using logging = intercept({
 *   serve: (call, next) => next().finally(() => console.log(`served ${call.functionId}`)),
 * })
 * ```
 */
export function intercept(options: InterceptOptions): Disposable {
  const { send, serve } = readOptions('intercept', options, { send: option.callback, serve: option.callback })
  if (send === undefined && serve === undefined)
    throw new InvalidArgument('intercept needs send or serve, as in { serve: (call, next) => next() }')
  const actor = owningActor()
  const all = actor === undefined ? ofProcess : byActor.getOrInsert(actor, new Set())
  const cure =
    'add each once, or dispose of the result of intercept(). One that is added before a join outlasts the actor'
  if (all.size >= MAX_INTERCEPTORS)
    throw new LimitExceeded('MAX_INTERCEPTORS', `${all.size} interceptors are in place: ${cure}`)
  const added = { send: send?.bind(options), serve: serve?.bind(options) }
  all.add(added)
  hasIntercepted = true
  return { [Symbol.dispose]: () => void all.delete(added) }
}

/** The actor whose end removes an interceptor that is added now. While it joins or leaves, only its own work counts. */
function owningActor(): Actor | undefined {
  if (openTestMeshes.size > 0) return currentActor()
  const actor = actorOf()
  const isOwnWork = currentScope().lineage().length > 1
  return actor !== undefined && (isOwnWork || joinedActors.has(actor)) ? actor : undefined
}

/** The interceptors for a call in a scope's actor, outermost first. Undefined if there are none. */
export function interceptorsFor(
  side: keyof InterceptOptions,
  functionId: string,
  scope: CancelScope,
): Interceptor[] | undefined {
  if (!hasIntercepted) return undefined
  const actor = actorOf(scope)
  if (actor === undefined || isBuiltin(functionId) || durableFunctions.has(functionId)) return undefined
  const all = [...ofProcess, ...(byActor.get(actor) ?? [])]
  const found = all.map((added) => added[side]).filter((one) => one !== undefined)
  return found.length === 0 ? undefined : found
}
