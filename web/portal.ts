import { type ActorRef, InvalidArgument } from '../node/errors/errors.ts'
import { readOptions, showGiven } from '../node/input/read-options.ts'
import { CallGroup } from '../rpc/caller/call-group.ts'
import {
  assertNoRetry,
  CALL_OPTIONS,
  type CallOptions,
  type Layered,
  layerOptions,
  NO_OPTIONS,
} from '../rpc/caller/call-options.ts'
import { CallScope } from '../rpc/caller/call-scope.ts'
import type { ContextFunction, RunResult } from '../rpc/caller/call-types.ts'
import { openCall } from '../rpc/caller/open-call.ts'
import { openRemoteContext, type RemoteContext } from '../rpc/caller/remote-context.ts'
import { RemoteStream } from '../rpc/caller/remote-stream.ts'
import { retrying } from '../rpc/caller/retry.ts'
import { atCallSite } from '../rpc/codec/call-site.ts'
import { closeOnThrow, takeArguments } from '../rpc/caller/take-arguments.ts'
import { UNSENDABLE } from '../rpc/codec/unsupported-values.ts'
import { isBuiltin } from '../rpc/functions/define-builtin.ts'
import { type AnyFunction, checkFunctionId } from '../rpc/functions/exposed.ts'
import { GATEWAY_FUNCTIONS, routed } from '../rpc/guest/guest-protocol.ts'
import { isStream } from '../rpc/streams/stream-sources.ts'
import type { FunctionDescription } from '../rpc/wire/protocol.ts'
import type { Connection } from './connection.ts'
import type { Session } from './session.ts'
import type { Named, WebPortal } from './types.ts'

type Actor = ActorRef | { readonly name: string }
type Start<T> = (connection: Connection, routedId: string) => Promise<T>

export class PagePortal implements WebPortal {
  readonly name: string
  readonly #session: Session
  readonly #actor: Actor | undefined
  readonly #options: Layered<CallOptions>
  readonly #calls: CallGroup

  /** @param actor default: the gateway itself */
  constructor(session: Session, actor?: Actor, options: Layered<CallOptions> = NO_OPTIONS, calls = new CallGroup()) {
    this.name = (actor ?? session.gateway).name
    this.#session = session
    this.#actor = actor
    this.#options = options
    this.#calls = calls
  }

  get [UNSENDABLE](): string {
    return "a page's portal (send the actor's name)"
  }

  run<F extends AnyFunction>(fn: Named<F>, ...args: Parameters<F>): RunResult<F> {
    const id = closeOnThrow(args, idOf, fn)
    return (fn.kind === 'stream' ? this.stream(id, ...args) : this.call(id, ...args)) as RunResult<F>
  }

  async call(functionId: string, ...args: unknown[]): Promise<unknown> {
    return await takeArguments(args, (values) => this.#call(functionId, values))
  }

  async #call(functionId: string, args: readonly unknown[]): Promise<unknown> {
    if (args.some(isStream)) assertNoRetry(this.#options, 'a call whose arguments stream')
    const retries = this.#options.retry !== undefined
    const { scope, end } = this.#begin(functionId)
    const attempt = (): Promise<unknown> =>
      this.#start(functionId, scope, (connection, id) => connection.call(id, args, scope))
    try {
      return await (retries ? retrying(scope, attempt, () => true) : attempt())
    } catch (error) {
      throw atCallSite(scope.explain(error))
    } finally {
      end()
    }
  }

  stream(functionId: string, ...args: unknown[]): RemoteStream<unknown> {
    closeOnThrow(args, () => assertNoRetry(this.#options, 'a stream'))
    const { gateway } = this.#session
    const { scope, end } = closeOnThrow(args, () => this.#begin(functionId))
    const opened = takeArguments(args, (values) =>
      this.#start(functionId, scope, (connection, id) => openCall(connection, gateway, id, values, 'stream', scope)),
    )
    return new RemoteStream(opened, functionId, gateway, scope, end)
  }

  async openContext<Send, Receive, Started, Args extends unknown[], R>(
    fn: Named<ContextFunction<Send, Receive, Started, Args, R>>,
    ...args: Args
  ): Promise<RemoteContext<Receive, Send, Started, R>> {
    closeOnThrow(args, () => assertNoRetry(this.#options, 'a context'))
    const { scope, end } = closeOnThrow(args, () => this.#begin(idOf(fn)))
    try {
      const { context, ended } = await takeArguments(args, (values) =>
        this.#start(fn.id, scope, (connection, id) =>
          openRemoteContext(connection, this.#session.gateway, id, values, scope),
        ),
      )
      void ended.then(end)
      return context as RemoteContext<Receive, Send, Started, R>
    } catch (error) {
      end()
      throw atCallSite(scope.explain(error))
    }
  }

  with(options: CallOptions): WebPortal {
    const checked = readOptions('portal.with', options, CALL_OPTIONS)
    return new PagePortal(this.#session, this.#actor, layerOptions(this.#options, checked), this.#calls)
  }

  async describe(): Promise<FunctionDescription[]> {
    return (await this.call(GATEWAY_FUNCTIONS.describe)) as FunctionDescription[]
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#calls.dispose()
  }

  #begin(functionId: string): { readonly scope: CallScope; readonly end: () => void } {
    checkFunctionId(functionId)
    const scope = new CallScope(
      this.#session.scope,
      this.#calls,
      this.#options,
      `calling ${functionId} in ${this.name}`,
    )
    scope.isUsers = !isBuiltin(functionId)
    return { scope, end: this.#calls.track(scope) }
  }

  async #start<T>(functionId: string, scope: CallScope, start: Start<T>): Promise<T> {
    const id = this.#actor === undefined ? functionId : routed(functionId, this.#actor)
    return await this.#session.whenConnected(scope, (connection) => start(connection, id))
  }
}

export function idOf(fn: Named<unknown>): string {
  if (typeof fn?.id === 'string') return fn.id
  throw new InvalidArgument(
    `a page calls the result of named('namespace#name') from greenroom/web, got ${showGiven(fn)}`,
  )
}
