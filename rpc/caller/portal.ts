import { inspect } from 'node:util'
import type { ActorStats } from '../../node/actor/actor-stats.ts'
import { type CancelScope, currentScope } from '../../node/scopes/cancel-scope.ts'
import { noteInterrupted } from '../../node/scopes/cancellation-errors.ts'
import { Cancelled, GreenroomError, InvalidArgument } from '../../node/errors/errors.ts'
import { filterByName } from '../../node/input/names.ts'
import * as option from '../../node/input/option-types.ts'
import { readOptions } from '../../node/input/read-options.ts'
import { type TraceSpan, type Tracing, tracing } from '../../node/scopes/tracing.ts'
import { builtinId, isBuiltin } from '../functions/builtins.ts'
import { CallGroup } from './call-group.ts'
import { CALL_OPTIONS, type CallOptions } from './call-options.ts'
import { CallScope } from './call-scope.ts'
import { callSpan, traced } from '../stats/call-span.ts'
import { atCallSite } from './call-site.ts'
import type { ContextFunction, Invoked, RunResult } from './call-types.ts'
import type { Caller } from './caller.ts'
import type { Target } from './target.ts'
import type { ChannelEvents } from '../streams/channel.ts'
import { decode, encode } from '../codec/codec.ts'
import { type AnyFunction, checkFunctionId, exposedFunction } from '../functions/exposed.ts'
import { firstAnswer } from './first-reply.ts'
import { openCall, type OpenedCall } from './open-call.ts'
import { openContextInSpan, openStreamInSpan } from './opening-span.ts'
import { type CallLimits, PendingCall } from './pending-call.ts'
import type { CallKind, FunctionDescription } from '../wire/protocol.ts'
import { type OpenedContext, openRemoteContext, type RemoteContext } from './remote-context.ts'
import { CANNOT_TRAVEL } from '../codec/unsupported-values.ts'
import { RemoteStream } from './remote-stream.ts'
import { transferableArguments } from './request.ts'
import { retrying } from './retry.ts'
import { isStream } from '../streams/stream-sources.ts'
import { unknownFunction } from './unknown-function.ts'
import { TracedCall } from './traced-call.ts'

/** Milliseconds within which an actor acknowledges that it was cancelled. */
export const CANCEL_ACTOR_ACK_MS = 1_000

/**
 * A way into another actor: calls its exposed functions as if they were here.
 *
 * Disposing a portal cancels the calls that were made through it and are still in flight; the actor lives on.
 *
 * @example
 * ```ts
 * await using portal = await waitForActor('gretchen')
 * console.log(await portal.run(hi))
 * for await (const value of portal.run(count, 10)) console.log(value)
 * ```
 */
export class Portal<Result = unknown> implements AsyncDisposable {
  readonly #caller: Caller
  readonly #target: Target
  readonly #options: CallOptions
  readonly #result: (() => Result) | undefined
  /** The signal and timeout of the options, if there are any. */
  readonly #bounds: CallLimits | undefined
  readonly #life: CallGroup

  /** @param result what the actor's main task gives, for one that has a main task */
  constructor(caller: Caller, target: Target, result?: () => Result, shared?: Portal<Result>, options?: CallOptions) {
    this.#caller = caller
    this.#target = target
    this.#result = result
    this.#options = options ?? {}
    const { signal, timeout } = this.#options
    this.#bounds = signal === undefined && timeout === undefined ? undefined : { signal, timeout }
    this.#life = shared === undefined ? new CallGroup() : shared.#life
  }

  /** What a call says that is given one to send. */
  get [CANNOT_TRAVEL](): string {
    return 'a Portal (send its name and call findActor(name) there; among several of that name, find it by its id)'
  }

  get name(): string {
    return this.#target.name
  }

  /** The peer id; of a restarted actor, that of its latest incarnation. */
  get id(): string {
    return this.#target.id
  }

  /**
   * Calls an exposed function in the actor; an `async function*` gives a stream. A generic function is given its types, as in
   * `portal.run(first<User>, users)`, else its result is `unknown`; of overloads the last one counts.
   *
   * @throws NotExposed when the function was not exposed here
   * @throws RemoteActorError when the function raised; `cause` is its error, or `NotExposed` when the actor does not serve it
   * @throws ActorDied when the actor is gone; its `mayHaveRun` is false when the call certainly was not sent
   * @throws Cancelled when the current scope is cancelled; the remote task has stopped by then, or its bound is over
   */
  run<F extends AnyFunction>(fn: F, ...args: Parameters<F>): RunResult<F> {
    const exposed = exposedFunction(fn)
    if (exposed.kind === 'stream') return this.stream(exposed.id, ...args) as RunResult<F>
    const outcome = this.#call(exposed.id, args)
    return (exposed.givesValues ? outcome : firstAnswer(exposed, outcome)) as RunResult<F>
  }

  /** Calls a function by `namespace#name`, untyped: for tools and callers that do not have the module. */
  async call(functionId: string, ...args: unknown[]): Promise<unknown> {
    checkFunctionId(functionId)
    return await this.#call(functionId, args)
  }

  /** Like {@link call}, for an `async function*`. */
  stream(functionId: string, ...args: unknown[]): RemoteStream<unknown> {
    checkFunctionId(functionId)
    this.#assertNoRetry('a stream')
    const scope = this.#open(functionId)
    const open = (events?: ChannelEvents): Promise<OpenedCall> =>
      openCall(this.#caller, this.#target, functionId, args, 'stream', scope, events)
    const opened =
      tracing === undefined || isBuiltin(functionId)
        ? open()
        : openStreamInSpan(this.#span(tracing, functionId, 'stream'), scope, open)
    return new RemoteStream(opened, this.#target, scope, this.#tracked(scope))
  }

  /**
   * Starts a function that takes a {@link Context} and waits until it says `started()`.
   *
   * @throws what the function raised before it started
   * @example
   * ```ts
   * await using context = await portal.openContext(ticker, 3)
   * for await (const tick of context.stream()) console.log(context.started, tick)
   * ```
   */
  async openContext<Send, Receive, Started, Args extends unknown[], R>(
    fn: ContextFunction<Send, Receive, Started, Args, R>,
    ...args: Args
  ): Promise<RemoteContext<Receive, Send, Started, R>> {
    const { id } = exposedFunction(fn as AnyFunction)
    this.#assertNoRetry('a context')
    const scope = this.#open(id)
    const end = this.#tracked(scope)
    try {
      const open = async (): Promise<OpenedContext> =>
        await openRemoteContext(this.#caller, this.#target, id, args, scope)
      const { context, ended } = await scope.translate(
        tracing === undefined ? open() : openContextInSpan(this.#span(tracing, id, 'context'), scope, open),
        false,
      )
      void ended.then(end)
      return context as RemoteContext<Receive, Send, Started, R>
    } catch (error) {
      end()
      throw atCallSite(error)
    }
  }

  /**
   * The same portal with a signal, a time limit or leave to retry for each call made through it. It shares its life
   * with this one: disposing either ends the calls of both.
   *
   * @throws InvalidArgument when `timeout` is not in 0 to 2^31-1 milliseconds, or another option is none
   * @example
   * ```ts
   * const patient = portal.with({ timeout: 5_000, retry: 'idempotent' })
   * console.log(await patient.run(hi))
   * ```
   */
  with(options: CallOptions): Portal<Result> {
    const checked = readOptions('portal.with', options, CALL_OPTIONS)
    return new Portal(this.#caller, this.#target, this.#result, this, { ...this.#options, ...checked })
  }

  /**
   * What the main task of an actor started by `runInActor` gives: the same value, error or stream each time. A cancel
   * point: giving it up does not end the actor. What is there already is given in a cancelled scope as well.
   *
   * @throws Cancelled as soon as the current scope is cancelled, unless the main task has ended
   * @throws GreenroomError `NO_MAIN_TASK` for an actor without one
   */
  result(): Result {
    if (this.#result === undefined)
      throw new GreenroomError('NO_MAIN_TASK', `${this.name} has no main task here: only runInActor gives a result()`)
    return this.#result()
  }

  /** Milliseconds of a round trip to the actor and back, once there is a connection. */
  async ping(): Promise<number> {
    await this.#caller.reach(this.#target)
    const sent = performance.now()
    await this.#call(builtinId('ping'), [])
    return performance.now() - sent
  }

  /**
   * Calls an exposed function by `namespace#name`, whichever kind it is: what a person types. Unlike {@link call}, it asks the
   * actor first what there is, and the actor tells its mesh who has called what, as an `act` event.
   *
   * A function that takes a {@link Context} cannot be called so: {@link openContext} opens it.
   *
   * @param args what the function takes; plain data and streams alike
   * @throws NotExposed when there is no such function: the message lists those that there are
   * @throws RemoteActorError when the function raised; `cause` is its error
   * @example
   * ```ts
   * const outcome = await portal.invoke('film#hi')
   * if (outcome.kind === 'value') console.log(outcome.value)
   * else for await (const item of outcome.items) console.log(item)
   * ```
   */
  async invoke(functionId: string, args: readonly unknown[] = []): Promise<Invoked> {
    checkFunctionId(functionId)
    if (!Array.isArray(args)) throw new InvalidArgument(`args is a list, got ${inspect(args, { depth: 0 })}`)
    const known = await this.describe()
    const [found] = filterByName(known, functionId, ({ id }) => id)
    if (found === undefined) throw unknownFunction(this.name, functionId, known)
    const as = this.#caller.self.name
    if (found.kind === 'stream')
      return { kind: 'stream', items: this.stream(builtinId('stream'), found.id, as, ...args) }
    return { kind: 'value', value: await this.#call(builtinId('call'), [found.id, as, ...args]) }
  }

  /**
   * Cancels the whole actor; resolves at its acknowledgement. The actor tells its mesh who has done so.
   *
   * @param options `reason`: why, at most 1,000 characters; whoever relies on the actor is told
   * @throws ActorTooSlow when that does not come within 1,000 ms: whoever supervises the actor then uses force
   */
  async cancelActor(options: { readonly reason?: string } = {}): Promise<void> {
    const { reason } = readOptions('portal.cancelActor', options, { reason: option.string() })
    await this.#caller.cancelActor(this.#target, CANCEL_ACTOR_ACK_MS, reason)
  }

  /** The functions that the actor serves, with their kind. */
  async describe(): Promise<FunctionDescription[]> {
    return await this.#caller.describe(this.#target)
  }

  /**
   * Counters of the actor since its start: calls, errors, bytes, streams, latencies.
   *
   * @example
   * ```ts
   * const { served } = await portal.stats()
   * console.log(`${served.inFlight} calls under way, half of them done within ${served.latency.p50Us} µs`)
   * ```
   */
  async stats(): Promise<ActorStats> {
    return await this.#caller.stats(this.#target)
  }

  /** Cancels what is in flight through this portal and waits for it. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#life.cancel(new Cancelled('the caller', 'the portal was disposed'))
    await this.#life.idle()
  }

  /** The path of nearly all calls: one object and one promise, and nothing to wait for in between. */
  #call(functionId: string, args: readonly unknown[]): Promise<unknown> {
    try {
      this.#life.throwIfCancelled()
      const scope = currentScope()
      if (scope.cancelled) {
        noteInterrupted(scope.reason, this.#calling(functionId))
        return scope.checkpoint()
      }
      const stepwise = hasStream(args) || this.#options.retry !== undefined
      const lane = stepwise ? undefined : this.#caller.laneNow(this.#target)
      if (lane === undefined) return this.#callInSteps(functionId, args)
      const values = transferableArguments(args)
      const call =
        tracing === undefined || isBuiltin(functionId)
          ? new PendingCall(functionId, values, 'value', scope)
          : new TracedCall(this.#span(tracing, functionId, 'value'), functionId, values, scope)
      call.waitFor(lane)
      call.join(this.#life)
      scope.link(call)
      if (this.#bounds !== undefined) call.bound(this.#bounds)
      lane.send(call)
      return call.outcome
    } catch (error) {
      return Promise.reject(error)
    }
  }

  #span(by: Tracing, functionId: string, kind: CallKind): TraceSpan {
    return callSpan(by, functionId, kind, this.#caller.self, this.#target)
  }

  #callInSteps(functionId: string, args: readonly unknown[]): Promise<unknown> {
    const perform = (): Promise<unknown> => this.#performInSteps(functionId, args)
    if (tracing === undefined || isBuiltin(functionId)) return perform()
    return traced(this.#span(tracing, functionId, 'value'), perform)
  }

  /** For a call that is more than one request. */
  async #performInSteps(functionId: string, args: readonly unknown[]): Promise<unknown> {
    if (hasStream(args)) this.#assertNoRetry('a call whose arguments stream')
    const scope = this.#open(functionId)
    try {
      return await this.#track(scope.translate(this.#attempt(functionId, args, scope)))
    } catch (error) {
      throw atCallSite(error)
    }
  }

  async #attempt(functionId: string, args: readonly unknown[], scope: CancelScope): Promise<unknown> {
    const target = this.#target
    if (this.#options.retry === undefined) return await this.#caller.call(target, functionId, args, scope)
    // A copy: each attempt sends what the call was made with.
    const copy = decode(encode(transferableArguments(args))) as readonly unknown[]
    return await retrying(
      scope,
      async () => await this.#caller.call(target, functionId, copy, scope),
      ({ lost }) => lost || target.comeback !== undefined,
    )
  }

  #assertNoRetry(what: string): void {
    if (this.#options.retry !== undefined)
      throw new InvalidArgument(`${what} cannot be made twice: use a portal without retry for it`)
  }

  #open(functionId: string): CallScope {
    this.#life.throwIfCancelled()
    return new CallScope(currentScope(), this.#life, this.#options, this.#calling(functionId))
  }

  #calling(functionId: string): string {
    return `calling ${functionId} in ${this.name}`
  }

  /** What disposing the portal waits for, from now on until what this gives is called. */
  #tracked(scope: CallScope): () => void {
    this.#life.enter()
    return () => {
      scope.close()
      this.#life.leave()
    }
  }

  async #track<T>(work: Promise<T>): Promise<T> {
    this.#life.enter()
    try {
      return await work
    } finally {
      this.#life.leave()
    }
  }
}

function hasStream(args: readonly unknown[]): boolean {
  for (let i = 0; i < args.length; i++) if (isStream(args[i])) return true
  return false
}
