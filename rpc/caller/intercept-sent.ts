import { isOwnFailure } from '../../node/actor/lost-errors.ts'
import { ActorDied, type ActorRef, describeError, GreenroomError, LimitExceeded } from '../../node/errors/errors.ts'
import { CancelScope, currentScope } from '../../node/scopes/cancel-scope.ts'
import type { InterceptedCall, Interceptor } from '../functions/intercept.ts'
import { runInterceptors } from '../functions/run-interceptors.ts'
import type { RunningCall } from '../streams/argument-pumps.ts'
import { readMeta } from '../wire/call-meta.ts'
import { NO_OPTIONS } from './call-options.ts'
import { CallScope } from './call-scope.ts'
import { awaitOutcome } from './pending-call.ts'
import { wasRefused } from './refusals.ts'
import { copyUnshared } from './take-arguments.ts'

/** Calls that `send` interceptors make for each other's calls, nested. One more throws. @limit Calls */
const MAX_INTERCEPTOR_DEPTH = 8

/** An outgoing call and its `send` interceptors. */
export interface SentCall extends Pick<InterceptedCall, 'functionId' | 'kind' | 'args'> {
  readonly interceptors: readonly Interceptor[]
  readonly peer: ActorRef
}

/** Lets a pool tell its worker's part of a call from that of the interceptors. */
export interface SendObserver {
  onIntercepted(): void
  onSent(request: CancelScope): void
  onAnswered(): void
  /** Returns the error that the caller gets for this one. */
  explain(error: unknown): unknown
}

/** By the scope in which the call is made. */
export const sendObservers: WeakMap<CancelScope, SendObserver> = new WeakMap()

/** The scope in which the `send` interceptors of one call run. */
class InterceptorScope extends CancelScope {
  /** The scope of the request, once the last interceptor has called `next()`. */
  request: CallScope | undefined
  observer: SendObserver | undefined
  isOver = false
}

/**
 * Makes a call inside its interceptors.
 *
 * @param scope has the call's limits, which include the interceptors' time
 * @param send makes the request in the given scope, which has the `meta`
 */
export async function interceptSent(
  call: SentCall,
  scope: CancelScope,
  send: (request: CallScope, args: readonly unknown[]) => Promise<unknown>,
): Promise<unknown> {
  const { interceptors, functionId, kind, args, peer } = call
  let ownArgs: readonly unknown[] | undefined
  const seen = {
    functionId,
    kind,
    // Calls share the copy of a large argument, and an interceptor that reads it may also change it.
    get args(): readonly unknown[] {
      ownArgs ??= copyUnshared(args)
      return ownArgs
    },
    peer: { name: peer.name, id: peer.id },
    meta: {},
  }
  const own = new InterceptorScope(scope)
  own.observer = scope instanceof CallScope ? sendObservers.get(scope.opener) : undefined
  own.observer?.onIntercepted()
  let failure: { readonly raw: unknown; readonly shown: unknown } | undefined
  const perform = async (): Promise<unknown> => {
    own.throwIfCancelled()
    own.request = openRequest(seen, scope)
    own.observer?.onSent(own.request)
    try {
      return await send(own.request, ownArgs ?? args)
    } catch (raw) {
      failure = { raw, shown: explainCancel(raw, scope) }
      throw failure.shown
    } finally {
      own.request.close()
      own.observer?.onAnswered()
    }
  }
  // Services, pools and streams decide by these errors. A time limit inside an interceptor replaces its own cancel.
  const isFinal = (error: unknown): boolean => {
    if (error !== failure?.shown || (error === own.request?.reason && !own.cancelled)) return false
    return wasRefused(error) || !isOwnFailure(error)
  }
  try {
    checkDepth(functionId, scope)
    return await new Promise((resolve, reject) => {
      // An interceptor that ignores the cancel must not hold up a call that was not sent. The cancel is its outcome.
      const unlink = own.onCancel((reason) => {
        if (own.request === undefined) reject(reason)
      })
      void own.run(runInterceptors, interceptors, seen, perform, isFinal).then(resolve, reject).then(unlink)
    })
  } catch (error) {
    if (failure !== undefined && error === failure.shown) throw failure.raw
    throw interceptorError(error, functionId, own.request !== undefined)
  } finally {
    own.isOver = true
    own.end()
  }
}

/** Opens a stream or a context inside its interceptors. The call's outcome is then theirs. */
export async function interceptOpening<Opened extends { readonly call: RunningCall }>(
  sent: SentCall,
  scope: CancelScope,
  open: (request: CallScope, args: readonly unknown[]) => Promise<Opened>,
): Promise<Opened> {
  const opening = Promise.withResolvers<Opened>()
  const outcome = interceptSent(sent, scope, async (request, args) => {
    const opened = await open(request, args)
    opening.resolve(opened)
    return await awaitOutcome(opened.call, request)
  })
  outcome.catch(opening.reject)
  const opened = await opening.promise
  const { call } = opened
  return { ...opened, call: { id: call.id, outcome, cancel: call.cancel.bind(call) } }
}

/** The request follows the call's scope, and any that an interceptor has put around `next()`. */
function openRequest({ functionId, peer, meta }: InterceptedCall, scope: CancelScope): CallScope {
  const entries = readMeta(Object.entries(meta).filter(([, value]) => value !== undefined))
  const request = new CallScope(scope, currentScope(), NO_OPTIONS, `calling ${functionId} in ${peer.name}`)
  request.isUsers = true
  if (entries.length > 0) request.meta = entries
  return request
}

/** Interceptors see a timeout or a signal as the caller will, also if it is a service's or a pool's. */
function explainCancel(error: unknown, scope: CancelScope): unknown {
  if (scope instanceof CallScope) return explainCancel(scope.explain(error), scope.opener)
  return sendObservers.get(scope)?.explain(error) ?? error
}

/** A service or a pool would take the failure of an interceptor's own call for that of this call, and send it again. */
function interceptorError(cause: unknown, functionId: string, wasSent: boolean): unknown {
  if (!(cause instanceof ActorDied || wasRefused(cause))) return cause
  const what = `an interceptor failed ${wasSent ? 'after' : 'before'} ${functionId} was sent`
  return new GreenroomError('INTERCEPTOR_FAILED', `${what}: ${describeError(cause)}`, { cause })
}

/** The calls whose `send` interceptors are running the code in this scope. */
export function interceptedAround(scope: CancelScope): Pick<InterceptorScope, 'observer'>[] {
  return scope.lineage().filter((one): one is InterceptorScope => one instanceof InterceptorScope && !one.isOver)
}

function checkDepth(functionId: string, scope: CancelScope): void {
  if (interceptedAround(scope).length < MAX_INTERCEPTOR_DEPTH) return
  const cure = `a send interceptor also wraps its own calls: let it return next() at once for ${functionId}`
  throw new LimitExceeded('MAX_INTERCEPTOR_DEPTH', cure)
}
