import { ActorDied, Cancelled, InvalidArgument, RemoteActorError } from '../../node/errors/errors.ts'
import { currentScope, untilCancelled } from '../../node/scopes/cancel-scope.ts'
import type { Task } from '../../rpc/callee/task.ts'
import { wasRefused } from '../../rpc/caller/refusals.ts'
import { Builtins } from '../../rpc/functions/builtins.ts'
import { isBuiltin } from '../../rpc/functions/define-builtin.ts'
import { BUILTIN_NAMESPACE, type ExposedFunction } from '../../rpc/functions/exposed.ts'
import { GATEWAY_FUNCTIONS, isInOrder, readRouted } from '../../rpc/guest/guest-protocol.ts'
import { isStream } from '../../rpc/streams/stream-sources.ts'
import type { CallKind } from '../../rpc/wire/protocol.ts'
import { explainFailure } from './explain-failure.ts'
import {
  type GuestRequest,
  type GuestSession,
  offHeap,
  type Plan,
  planRequest,
  screenRequest,
  TOPICS,
} from './plan-request.ts'
import { screenFailure } from './screen-errors.ts'

/** Fits the longest function id and the longest escaped actor name. */
const MAX_ROUTED_ID = 2_048
const CACHED_FUNCTIONS = 256
const MODULE = { namespace: BUILTIN_NAMESPACE, url: 'greenroom:' }

/** A request, with the plan of its last call. */
interface CachedRequest extends GuestRequest {
  plan?: Plan
  /** The registry version for which the plan holds. */
  version?: number
}

/** Stands in for a callee's built-ins, and so receives every call of one guest connection. */
export class GuestFunctions extends Builtins {
  readonly #session: GuestSession
  readonly #values = new Map<string, ExposedFunction>()
  /** Results of {@link screen}. An invitation's rights never change, and each call checks that it has not ended. */
  readonly #screened = new Map<string, number>()
  #directory: Task | undefined

  constructor(session: GuestSession) {
    super()
    this.#session = session
  }

  /** Returns the heap bytes that a call's arguments may take. @throws NotGranted, InvalidArgument */
  screen(id: string): number {
    let most = this.#screened.get(id)
    if (most !== undefined) return most
    most = screenRequest(this.#session, readRoutedId(id).functionId)
    if (this.#screened.size >= CACHED_FUNCTIONS) this.#screened.clear()
    this.#screened.set(id, most)
    return most
  }

  override find(id: string, _peer: string, kind: CallKind): ExposedFunction {
    const cached = kind === 'value' ? this.#values.get(id) : undefined
    if (cached !== undefined) return cached
    const request: CachedRequest = { ...readRoutedId(id), kind }
    const common = { id, namespace: BUILTIN_NAMESPACE, module: MODULE }
    if (kind === 'stream') return { ...common, kind, call: (...args: unknown[]) => this.#stream(request, args) }
    const found: ExposedFunction = { ...common, kind: 'value', call: (...args: unknown[]) => this.#call(request, args) }
    if (this.#values.size >= CACHED_FUNCTIONS) this.#values.clear()
    if (kind === 'value') this.#values.set(id, found)
    return found
  }

  async #call(request: CachedRequest, args: unknown[]): Promise<unknown> {
    const task = currentScope() as Task
    const waiting = this.#count(task, request)
    if (waiting !== undefined) await waiting
    const plan = this.#plan(request, args)
    const end = this.#begin(task, plan, request.kind, args)
    try {
      const { refilled } = this.#session.account.quota.bytes
      if (refilled !== undefined) await untilCancelled(task, refilled)
      return offHeap(this.#session, request.functionId, await plan.run(args))
    } catch (error) {
      throw this.#explain(task, request, error)
    } finally {
      end()
    }
  }

  async *#stream(request: CachedRequest, args: unknown[]): AsyncGenerator<unknown> {
    const { account } = this.#session
    const task = currentScope() as Task
    // Every guest program follows the directory, so one such stream is not counted as a call.
    const isExempt = request.functionId === GATEWAY_FUNCTIONS.directory && this.#directory === undefined
    const waiting = isExempt ? undefined : this.#count(task, request)
    if (waiting !== undefined) await waiting
    const plan = this.#plan(request, args)
    if (isExempt) this.#directory = task
    const end = this.#begin(task, plan, request.kind, args)
    try {
      if (account.quota.bytes.refilled !== undefined) await untilCancelled(task, account.quota.bytes.refilled)
      yield* plan.run(args) as AsyncIterable<unknown>
    } catch (error) {
      throw this.#explain(task, request, error)
    } finally {
      end()
      // A cancel between two items closes this generator without an error.
      account.throwIfEnded?.()
    }
  }

  /** The plan for an exposed function does not depend on the arguments, so it is reused. */
  #plan(request: CachedRequest, args: readonly unknown[]): Plan {
    const { account, upstreams } = this.#session
    account.throwIfEnded?.()
    if (request.version === upstreams.version && Date.now() < account.expires) return request.plan!
    const plan = planRequest(this.#session, request, args)
    if (!isBuiltin(request.functionId)) Object.assign(request, { plan, version: upstreams.version })
    return plan
  }

  /** Counts a call against the guest's limits. Only the calls of pages wait, because a program can pace itself. */
  #count(task: Task, { functionId, kind, to }: GuestRequest): Promise<void> | undefined {
    const { account } = this.#session
    account.throwIfEnded?.()
    const isSubscription = kind === 'stream' && (functionId === TOPICS.subscribe || functionId.endsWith('#$follow'))
    if (!isSubscription) return account.quota.beginCall(task, account.user !== undefined || isInOrder(to))
    account.quota.beginSubscription(task)
    return undefined
  }

  /** Counts a call against its actor's limits, until the returned function is called. */
  #begin(task: Task, plan: Plan, kind: CallKind, args: readonly unknown[]): () => void {
    const { account, services } = this.#session
    const { upstream } = plan
    const usage = plan.isBuiltin ? 'builtin' : upstream !== undefined && services.has(upstream) ? 'service' : 'plain'
    const usersStreams = account.user === undefined ? 0 : args.filter(isStream).length + (kind === 'value' ? 0 : 1)
    upstream?.begin(usage, usersStreams)
    // Only plain calls outlast a login. An invitation cancels all of its own.
    const endsWithLogin = account.user !== undefined && kind !== 'value'
    const unlink = endsWithLogin ? account.onEnd((reason) => task.cancel(reason)) : undefined
    return () => {
      unlink?.()
      if (task === this.#directory) this.#directory = undefined
      upstream?.end(usage, usersStreams)
    }
  }

  #explain(task: Task, { functionId }: GuestRequest, error: unknown): unknown {
    const { account, runtime, gateway } = this.#session
    account.throwIfEnded?.()
    // A gateway's orderly end begins with its own streams. The guest must open those again, as after a lost connection.
    if (
      runtime.discovery.finishing.signal.aborted &&
      error instanceof RemoteActorError &&
      error.cause instanceof Cancelled
    )
      return new ActorDied(gateway, 'it is stopping', { lost: true })
    // The guest's services may then try another member.
    if (wasRefused(error)) task.started = false
    // The other built-ins have rights of their own for what they show.
    return runtime.rpc.builtins.runsUserCode(functionId)
      ? screenFailure(account, functionId, error)
      : explainFailure(error)
  }
}

function readRoutedId(id: string): ReturnType<typeof readRouted> {
  if (id.length > MAX_ROUTED_ID) throw new InvalidArgument(`a function id has ${id.length} characters`)
  return readRouted(id)
}
