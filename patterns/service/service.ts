import { checkGroup } from '../../discovery/records/metadata.ts'
import type { Cancelled } from '../../node/errors/errors.ts'
import { readOptions } from '../../node/input/read-options.ts'
import { CancelScope, currentScope } from '../../node/scopes/cancel-scope.ts'
import { now } from '../../node/scopes/clock.ts'
import { dependOn, trackCall } from '../../node/scopes/open-work.ts'
import { currentRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { LazyState } from '../../nursery/runtime/runtime-state.ts'
import { assertNoRetry, hasLimits, type Layered, layerOptions, NO_OPTIONS } from '../../rpc/caller/call-options.ts'
import { CallScope, isUsersCall } from '../../rpc/caller/call-scope.ts'
import type { RunResult } from '../../rpc/caller/call-types.ts'
import { DeferredStream } from '../../rpc/caller/deferred-stream.ts'
import { CALL_BY_ID, type Portal, WITH_OPTIONS, withIterationError } from '../../rpc/caller/portal.ts'
import { wasRefused } from '../../rpc/caller/refusals.ts'
import type { RemoteStream } from '../../rpc/caller/remote-stream.ts'
import { closeOnThrow, takeArguments } from '../../rpc/caller/take-arguments.ts'
import { atCallSite } from '../../rpc/codec/call-site.ts'
import { UNSENDABLE } from '../../rpc/codec/unsupported-values.ts'
import { type AnyFunction, checkFunctionId, exposedFunction } from '../../rpc/functions/exposed.ts'
import { isStream } from '../../rpc/streams/stream-sources.ts'
import type { RoutedCall } from './router.ts'
import type { Routers } from './routers.ts'
import { SERVICE_OPTIONS, type ServiceOptions } from './service-options.ts'

/**
 * The values of an `async function*` that runs in one replica of a service. It is used like a `RemoteStream`, and has
 * its `finished()` and `subscribe()`.
 */
export type ServiceStream<T> = DeferredStream<T>

/** The return type of `service.run(fn)`: a stream for an `async function*`, otherwise a promise of the value. */
export type ServiceResult<F extends AnyFunction> =
  RunResult<F> extends RemoteStream<infer T> ? ServiceStream<T> : RunResult<F>

const routersOfActors = new LazyState<Routers>(async () => (await import('./routers.ts')).Routers)

/**
 * Returns a handle that spreads calls over the replicas of a group. It opens nothing, so it may be made before `run`.
 * All handles of one group in an actor share what they learn of its replicas.
 *
 * @param group 1 to 128 bytes; actors join it with the `groups` option or `joinGroup`
 * @throws InvalidArgument if the name or an option is invalid
 * @example
 * ```ts
 * const receipt = await service('shop').with({ key: userId }).run(checkout, cart)
 * ```
 */
export function service(group: string, options?: ServiceOptions): Service {
  checkGroup(group)
  if (options === undefined) return new Service(group, NO_OPTIONS)
  return new Service(group, layerOptions(NO_OPTIONS, readOptions('service', options, SERVICE_OPTIONS)))
}

/** Calls any replica of a group. Returned by {@link service}. */
export class Service {
  readonly group: string
  readonly #options: Layered<ServiceOptions>

  constructor(group: string, options: Layered<ServiceOptions>) {
    this.group = group
    this.#options = options
  }

  get [UNSENDABLE](): string {
    return 'a Service (send the name of its group, and call service(name) there)'
  }

  /**
   * Returns a new handle with these options. Signals from earlier `with` calls still apply, and any other option
   * replaces its earlier value.
   *
   * @throws InvalidArgument if an option is invalid
   */
  with(options: ServiceOptions): Service {
    const checked = readOptions('service.with', options, SERVICE_OPTIONS)
    return new Service(this.group, layerOptions(this.#options, checked))
  }

  /**
   * Calls an exposed function in one replica, as `portal.run` does. A call that a replica refuses before it starts goes
   * to another.
   *
   * A call counts as not started if, for example, its replica is unreachable, is stopping, has had an uncaught error,
   * or does not serve the function.
   *
   * An argument that is a stream can be sent only once. So before it sends such a call, the caller checks that the
   * replica serves the function.
   *
   * @throws GreenroomError `NO_MEMBER` if no replica takes the call within `waitMs`; it has then not run
   * @throws RemoteActorError if the function threw, or no replica serves it
   * @throws ActorDied if the replica was lost during the call, which may have run
   */
  run<F extends AnyFunction>(fn: F, ...args: Parameters<F>): ServiceResult<F> {
    const exposed = closeOnThrow(args, exposedFunction, fn)
    const { id, kind } = exposed
    if (kind === 'stream') return this.stream(id, ...args) as ServiceResult<F>
    const outcome = takeArguments(args, (values) => this.#callNow(id, values) ?? this.#callInSteps(id, values))
    return withIterationError(exposed, trackCall(currentScope(), this.#calling(id), outcome)) as ServiceResult<F>
  }

  /** Calls a function by `namespace#name`, untyped: for callers that do not have the module. */
  call(functionId: string, ...args: unknown[]): Promise<unknown> {
    try {
      closeOnThrow(args, () => checkFunctionId(functionId))
    } catch (error) {
      return Promise.reject(error)
    }
    const outcome = takeArguments(args, (values) => this.#callInSteps(functionId, values))
    return trackCall(currentScope(), this.#calling(functionId), outcome)
  }

  /** Like {@link call}, for an `async function*`. */
  stream(functionId: string, ...args: unknown[]): ServiceStream<unknown> {
    closeOnThrow(args, () => checkFunctionId(functionId))
    closeOnThrow(args, () => assertNoRetry(this.#options, 'a stream', 'service'))
    const scope = this.#open(functionId)
    const stream = new DeferredStream(`the stream of ${functionId} in the group '${this.group}'`, (attempt) => {
      let left: Cancelled | undefined
      const open: Invoke = async (portal, values) =>
        await attempt(portal.stream(functionId, ...values)).catch((error: unknown) => {
          // A stream that its consumer leaves counts as served.
          if (error !== left) throw error
        })
      const call = { functionId, scope, isStream: true, failures: new Map() }
      return {
        outcome: takeArguments(args, (values) => this.#route(call, values, open)).finally(() => scope.close()),
        cancel: (reason) => {
          left = reason
          scope.cancel(reason)
        },
      }
    })
    return dependOn(stream, args.filter(isStream))
  }

  /** The hot path: no scope and no `await`. Returns undefined if the call needs one of them. */
  #callNow(functionId: string, args: readonly unknown[]): Promise<unknown> | undefined {
    const options = this.#options
    const { retry, timeoutMs } = options
    if (retry !== undefined || args.some(isStream)) return undefined
    try {
      const router = routersOfActors.of(currentRuntime())?.of(this.group)
      const member = router?.chooseNow(functionId, options)
      if (router === undefined || member === undefined) return undefined
      const portal = hasLimits(options) ? member.portal[WITH_OPTIONS](options) : member.portal
      const deadline = timeoutMs === undefined ? undefined : now() + timeoutMs
      return router.follow(member, portal[CALL_BY_ID](functionId, args), async (error) => {
        router.fail(member, functionId, error)
        if (!wasRefused(error)) throw router.count(error)
        const rest = deadline === undefined ? this : this.with({ timeoutMs: Math.max(0, Math.ceil(deadline - now())) })
        return await rest.#callInSteps(functionId, args, new Map([[member, error]]))
      })
    } catch (error) {
      return Promise.reject(error)
    }
  }

  async #callInSteps(
    functionId: string,
    args: readonly unknown[],
    failures: RoutedCall['failures'] = new Map(),
  ): Promise<unknown> {
    if (args.some(isStream)) assertNoRetry(this.#options, 'a call whose arguments stream', 'service')
    const call: Invoke = async (portal, values) => await portal.call(functionId, ...values)
    return await this.#route({ functionId, scope: this.#open(functionId), isStream: false, failures }, args, call)
  }

  async #route(
    call: Pick<RoutedCall, 'functionId' | 'scope' | 'isStream' | 'failures'>,
    args: readonly unknown[],
    invoke: Invoke,
  ): Promise<unknown> {
    const { scope } = call
    const isRepeatable = !args.some(isStream)
    try {
      const runtime = currentRuntime()
      const attempt = (portal: Portal): Promise<unknown> => scope.run(invoke, portal, args)
      const routers = routersOfActors.of(runtime) ?? (await routersOfActors.load(runtime))
      return await routers.of(this.group).send({ ...call, options: this.#options, isRepeatable, attempt })
    } catch (error) {
      throw atCallSite(scope.explain(error))
    } finally {
      scope.close()
    }
  }

  #open(functionId: string): CallScope {
    const scope = new CallScope(currentScope(), new CancelScope(), this.#options, this.#calling(functionId))
    scope.isUsers = isUsersCall(functionId, scope.opener)
    return scope
  }

  #calling(functionId: string): string {
    return `calling ${functionId} in the group '${this.group}'`
  }
}

type Invoke = (portal: Portal, args: readonly unknown[]) => Promise<unknown>
